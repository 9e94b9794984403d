"""Jobs that end because their root or their parent has ended."""
