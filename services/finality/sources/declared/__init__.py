"""Sources that users declare in a Source document: the document, its checks, and the mapping compiled from it."""
