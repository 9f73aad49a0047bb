"""A module of which each process of a node must get its own copy."""

starts = []
