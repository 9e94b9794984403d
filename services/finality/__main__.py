"""The entry point of `python -m finality`."""

from finality.cli.main import run

if __name__ == "__main__":  # Processes that the command spawns also import this file.
    run()
