"""The backups of one schedule share a series, although their operator gives each a generated name."""

import json

import pytest

from finality.sources.registry import source_by_name

XTRADB = ("pxc.percona.com/v1", "PerconaXtraDBClusterBackup")
MONGODB = ("psmdb.percona.com/v1", "PerconaServerMongoDBBackup")
KUBEBLOCKS = ("dataprotection.kubeblocks.io/v1alpha1", "Backup")
CURRENT = {"percona.com/cluster": "shop", "percona.com/backup-ancestor": "night"}
OLDER = {"cluster": "shop", "ancestor": "night"}


@pytest.mark.parametrize(
    ("resource", "labels", "series"),
    [
        (XTRADB, CURRENT, "db/shop/night"),
        (XTRADB, OLDER, "db/shop/night"),
        (MONGODB, CURRENT | {"percona.com/cluster": "crm"}, "db/crm/night"),
        (KUBEBLOCKS, {"dataprotection.kubeblocks.io/backup-schedule": "shop"}, "db/shop/xtrabackup"),
        (XTRADB, {"percona.com/cluster": "shop"}, "db/cron-1"),
        (KUBEBLOCKS, {}, "db/cron-1"),
        (("example.com/v1", "Backup"), OLDER, "db/cron-1"),
        (("batch/v1", "Job"), CURRENT, "db/cron-1"),
    ],
)
def test_the_series_is_that_of_the_schedule_in_the_labels(resource, labels, series):
    backup = {
        "apiVersion": resource[0],
        "kind": resource[1],
        "metadata": {"name": "cron-1", "namespace": "db", "labels": labels},
        "spec": {"backupMethod": "xtrabackup"},
        "status": {"state": "Failed"},
    }
    (event,) = source_by_name("kubernetes").map(json.dumps(backup).encode(), ()).events
    assert event.series == series
