"""What keeps the state bounded over time: forgetting, closing silent jobs, and limits of tenants."""
