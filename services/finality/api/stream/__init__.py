"""Job states as a gRPC stream, with a Bloom filter of the jobs that have an outcome.

`finality run validator` serves it, and so does `finality serve --grpc-listen`. `server.py` connects it to the index.
"""
