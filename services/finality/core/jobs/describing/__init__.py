"""What tells a reader which job an entry is about, from fold version 3 on."""
