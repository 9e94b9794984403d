"""The pure logic of a replica: its hash chain, its votes, and saving and restoring its state."""
