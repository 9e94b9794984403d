"""The command that the company's actions run. It posts the executor's variables to the scheduler at the given URL."""

import json
import os
import sys
from urllib.request import urlopen

if __name__ == "__main__":
    variables = {name: value for name, value in os.environ.items() if name.startswith("FINALITY_")}
    urlopen(sys.argv[1], json.dumps(variables).encode(), timeout=30).close()
