"""Internal. Canary rollouts of contracts and of builds, and the bundle of contracts for other runtimes."""
