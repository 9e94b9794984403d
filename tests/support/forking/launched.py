"""The entry point of a forked service. It calls the launcher, which the fork server has already imported."""

import sys

from support.cases.launch import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
