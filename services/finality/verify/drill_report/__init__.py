"""Verifies a failover drill's report, given only its folder and the signer's public key.

Every measurement is recomputed from the raw records. The code shares nothing with the report's writer except the
standard library, the independent fold implementation (`refold/`) and the signature wrapper. It does not check
`report.html`, or whether the goals are the scenario's.
"""

from finality.verify.drill_report.check import check_report

__all__ = ["check_report"]
