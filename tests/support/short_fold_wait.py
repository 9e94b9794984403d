"""The `finality` command, in which the automatic switch of the fold version waits seconds instead of minutes."""

import sys

COMMAND = [sys.executable, "-P", __file__]
READY_S = 5.0

if __name__ == "__main__":
    from finality.cli.main import run
    from finality.runtime import automatic_fold_switch

    automatic_fold_switch.READY_S = READY_S
    automatic_fold_switch.EVERY_S = 2.0
    run()
