"""The tests in this folder share one real Slurm cluster."""

from support.systems.slurm_cluster import slurm

__all__ = ["slurm"]
