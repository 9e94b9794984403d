"""The short way of the fold: what most events need, with the same bytes as by the rules beside this room."""
