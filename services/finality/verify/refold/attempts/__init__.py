"""Jobs with several attempts under fold version 5, following docs/internals/FOLD-ATTEMPTS.md."""
