"""Calls a function in a forked process, because a process cannot use the product again after a simulation."""

import os
import pickle
import signal
import traceback

from promises.virtual.substitution import MissingSubstitute

_MAX_CPU_S = 120  # A day or story that needs more is in an endless loop.


def limit_cpu_time():
    signal.signal(signal.SIGVTALRM, _abort_on_cpu_limit)
    signal.setitimer(signal.ITIMER_VIRTUAL, _MAX_CPU_S)


def in_new_process(function, *arguments):
    """Return the function's result. If it fails, raise a `RuntimeError` with its traceback."""
    reading, writing = os.pipe()
    child = os.fork()
    if not child:
        try:
            os.close(reading)
            with open(writing, "wb") as pipe:
                pickle.dump(_result(function, arguments), pipe)
        finally:
            os._exit(0)
    os.close(writing)
    with open(reading, "rb") as pipe:
        output = pipe.read()
    os.waitpid(child, 0)
    result, error = pickle.loads(output) if output else (None, "The process ended without a result.")
    if error:
        raise RuntimeError(error)
    return result


def _result(function, arguments):
    limit_cpu_time()
    try:
        return function(*arguments), ""
    except Exception, MissingSubstitute:
        return None, traceback.format_exc()


def _abort_on_cpu_limit(*_):
    raise MissingSubstitute(f"It has used {_MAX_CPU_S} CPU seconds, so it probably waits in a loop without a pause.")
