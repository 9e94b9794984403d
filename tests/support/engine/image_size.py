"""The size limit of the image."""

# This keeps the image below 300 MB on a minimal Debian with Python. The stand-in base is far larger than that one.
_MAX_ADDED_BYTES = 223_500_000


def assert_small(engine):
    """Fail if the build has added too much to its base."""
    image, base = map(int, engine.sh('docker image inspect --format "{{.Size}}" "$FINALITY_IMAGE" "$BASE"').split())
    assert image - base < _MAX_ADDED_BYTES, f"the build adds {image - base:,} bytes"
