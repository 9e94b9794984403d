"""Takes the validator's evidence for terms across runs, and lets a job wait for it (fold version 3)."""
