"""Starts a thread when it is imported. The fork server's tests use it to check that the server then stops."""

import threading

threading.Thread(target=threading.Event().wait, daemon=True).start()
