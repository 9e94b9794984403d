"""The API's part of placement: policies, claims that it forwards to the placer, and past decisions."""
