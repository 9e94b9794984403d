"""What operators can do about open jobs: close them, and limit how many a tenant may have."""
