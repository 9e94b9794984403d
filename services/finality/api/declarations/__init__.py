"""What each operation takes and returns, and who may call it. Start with `operation.py`.

These modules import neither Kafka, Redis nor the web framework, so that a command with a URL starts quickly. The
function that implements a declaration has the same name, in the module with the same name in `api/operations/`.
"""
