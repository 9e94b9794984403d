"""Implements IAM authentication for Amazon MSK, the mechanism that Amazon's Java library calls `AWS_MSK_IAM`.

For the Kafka client, it is OAUTHBEARER with tokens that are signed with AWS credentials. Amazon's own signer (the extra
`finality[msk]`) creates them and finds the credentials as all AWS tools do. Tokens are renewed automatically.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import Any

from finality.core.errors import DependencyError, UsageError
from finality.kafka.client.logins import login_key
from finality.kafka.client.shared_token import Token, shared_token

MSK_IAM = "AWS_MSK_IAM"
_PASSING = ("Throttling", "ThrottlingException", "RequestLimitExceeded", "IDPCommunicationError")  # codes of STS
_HOST = re.compile(r"\bkafka(?:-serverless)?\.([a-z0-9-]+)\.amazonaws\.com")


def how_to_grant(options: Mapping[str, str]) -> str:
    """Return the advice for a missing permission. Kafka's ACLs do not apply to a login with IAM."""
    if options.get("sasl.mechanism") == MSK_IAM:
        return "allow that in the role's IAM policy, as docs/operate/CLUSTERS.md shows"
    return "run 'finality setup apply --acls'"


def with_msk_login(options: Mapping[str, str]) -> dict[str, Any]:
    """Return the client options with MSK IAM translated to OAUTHBEARER.

    Raises `UsageError` without signer or region.
    """
    if options.get("sasl.mechanism") != MSK_IAM:
        return dict(options)
    try:
        from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
        from botocore import exceptions as aws
    except ImportError:
        raise UsageError(f"sasl.mechanism {MSK_IAM} needs Amazon's signer: pip install 'finality[msk]'") from None
    found = _HOST.search(options["bootstrap.servers"])
    region = found[1] if found else os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION")
    if not region:
        raise UsageError(f"sasl.mechanism {MSK_IAM}: the broker names contain no region; set AWS_REGION")

    if os.environ.get("AWS_WEB_IDENTITY_TOKEN_FILE"):
        # The session's name is part of the principal. Amazon's default contains the time, and a broker closes a
        # connection whose principal changes.
        os.environ.setdefault("AWS_ROLE_SESSION_NAME", "finality")

    def sign() -> Token:
        try:
            value, expires_ms = MSKAuthTokenProvider.generate_auth_token(region)
        except AttributeError as error:  # The signer does not check whether the SDK has found anything.
            if error.name != "access_key":
                raise
            raise UsageError("no AWS credentials were found; give this process a role, a profile or keys") from None
        except (aws.ConnectionError, aws.HTTPClientError, aws.CredentialRetrievalError) as error:
            raise DependencyError(str(error)) from None
        except aws.ClientError as error:
            status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
            if status >= 500 or error.response.get("Error", {}).get("Code") in _PASSING:
                raise DependencyError(str(error)) from None
            raise
        return Token(value, expires_ms / 1000)

    token = shared_token(login_key(options), "Amazon's signer", sign)
    return {**options, "sasl.mechanism": "OAUTHBEARER", "oauth_cb": token}
