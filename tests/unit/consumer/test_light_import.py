"""The consumer needs only the two packages that its page installs."""

import subprocess
import sys

PROGRAM = """
import sys, confluent_kafka.admin, msgspec
before = set(sys.modules)
import finality.consumer
print(*{name.partition(".")[0] for name in sys.modules.keys() - before} - sys.stdlib_module_names)
"""


def test_it_imports_no_package_but_the_kafka_client_and_msgspec():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=True)
    assert set(done.stdout.split()) - {"confluent_kafka", "msgspec"} == {"finality"}
