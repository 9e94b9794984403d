"""Prints the deleted and replaced archive files that a bucket's object versions reveal."""

from __future__ import annotations

from finality.cli.output import note, plain
from finality.clock import rfc3339
from finality.core.plurals import counted
from finality.features.archive.bucket_tamper_check import VersionReport
from finality.features.archive.store import Store

__all__ = ["report_versions"]

_SHOWN = 20


def report_versions(store: Store) -> VersionReport:
    """Check the archive's object versions for deleted or replaced files, print them to standard error, and return the
    report.
    """
    report = store.versions()
    damaged = report.damaged
    for row in damaged[:_SHOWN]:
        note(plain(f"{row.path} was {row.change} at {rfc3339(row.at * 10**6)} (version {row.version})"))
    if len(damaged) > _SHOWN:
        note(f"and {len(damaged) - _SHOWN:,} more; 'finality verify --archive LOCATION --json' lists all")
    if expired := len(report.altered) - len(damaged):
        note(f"delete markers hide the oldest {counted(expired, 'file')}; check that this matches your retention rule")
    if report.unchecked:
        note(f"deleted or replaced files may go unnoticed, because {report.unchecked}")
    return report
