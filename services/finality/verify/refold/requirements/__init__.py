"""The refold's own parsing and evaluation of contracts and their requirements."""
