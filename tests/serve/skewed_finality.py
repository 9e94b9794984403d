"""The `finality` command, whose records are dated a day ahead while the file `ahead` exists.

Its first check of the standby comes after a second instead of a minute.
"""

import sys
import time
from pathlib import Path

from finality.cli.main import run
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.retention.reader_warnings import RetentionWatch

if __name__ == "__main__":
    sys.path.pop(0)
    original = KafkaAppender.append

    def append(self, partition, key, value, headers, timestamp=0):
        ahead = time.time_ns() // 10**6 + 86_400_000
        return original(self, partition, key, value, headers, ahead if Path("ahead").exists() else timestamp)

    KafkaAppender.append = append
    RetentionWatch.__init__.__defaults__ = (1.0,)
    run()
