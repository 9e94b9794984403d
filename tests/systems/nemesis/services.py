"""Finality's processes in a layout. Like a service manager, the layout restarts one that exits."""

import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

_COMMAND = (sys.executable, str(Path(__file__).with_name("skewed_clock.py")))
_RESTART_S = 2.0


class Service:
    """`exits` has the exit codes that the sequence did not cause."""

    def __init__(self, name, folder: Path, config: Path, *words):
        self.name = name
        self.log = folder / f"{name}.log"
        self.exits = []
        self._folder = folder
        self._clock = folder / f"{name}.clock"
        self._command = [*_COMMAND, "--config", str(config), *words, "--log-format", "json"]
        self._lock = threading.Lock()
        self._process = None
        self._closed = threading.Event()
        self.set_clock(0)
        self.start()
        threading.Thread(target=self._supervise, daemon=True).start()

    def start(self):
        with self._lock, self.log.open("ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *self._command],
                cwd=self._folder,
                env=os.environ | {"CLOCK_FILE": str(self._clock)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def stop(self, number=signal.SIGTERM):
        with self._lock:
            process = self._process
            self._process = None
        if process is not None:
            process.send_signal(number)
            process.send_signal(signal.SIGCONT)
            try:
                process.wait(30)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def pause(self):
        self._signal(signal.SIGSTOP)

    def resume(self):
        self._signal(signal.SIGCONT)

    def set_clock(self, offset_s):
        self._clock.write_text(str(offset_s))

    def close(self):
        self._closed.set()
        self.stop(signal.SIGKILL)

    def _signal(self, number):
        if (process := self._process) is not None:
            process.send_signal(number)

    def _supervise(self):
        while not self._closed.wait(_RESTART_S):
            if (process := self._process) is not None and process.poll() is not None and process is self._process:
                self.exits.append(process.returncode)
                self.start()
