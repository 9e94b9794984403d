"""The HTTP layer of the API: authentication, limits, error responses and the OpenAPI document.

`app.py` assembles the application from the dependencies that its caller passes in.
"""
