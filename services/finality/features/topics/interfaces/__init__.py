"""Finds the mappings and contracts that a change of a producer's schema would break. It uses no network.

`document_parser.py` and `document.py` read a document into messages, and `shapes.py` and `schema_path_lookup.py` say
what a path can find in them. `mapping_reads.py` lists what a mapping reads, `variants.py` sorts messages into its
record types, and `impact.py` compares them.
"""
