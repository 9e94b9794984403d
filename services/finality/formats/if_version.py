"""The field with which a request to change something names the version that its author has read."""

from typing import Annotated

import msgspec

IfVersion = Annotated[
    Annotated[str, msgspec.Meta(max_length=100)] | None,
    msgspec.Meta(description='The version that was read, or "" for none. If that is outdated, the response is 409.'),
]
