"""The source adapter for Kubernetes objects that run to completion, such as Jobs, Pods and workflows."""
