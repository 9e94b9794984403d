"""Calls a function in a copy of this process, because the product cannot be used again after it has played."""

import os
import pickle
import signal
import traceback

from promises.virtual.substitution import MissingSubstitute

_MOST_CPU_S = 120  # A day or story that needs more is in an endless loop.


def limit_cpu_time():
    signal.signal(signal.SIGVTALRM, _give_up)
    signal.setitimer(signal.ITIMER_VIRTUAL, _MOST_CPU_S)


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
        answer = pipe.read()
    os.waitpid(child, 0)
    result, error = pickle.loads(answer) if answer else (None, "The process ended without a result.")
    if error:
        raise RuntimeError(error)
    return result


def _result(function, arguments):
    limit_cpu_time()
    try:
        return function(*arguments), ""
    except (Exception, MissingSubstitute):
        return None, traceback.format_exc()


def _give_up(*_):
    raise MissingSubstitute(f"It has used {_MOST_CPU_S} CPU seconds, so it probably waits in a loop without a pause.")
