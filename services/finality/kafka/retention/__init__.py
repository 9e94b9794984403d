"""What happens when retention deletes records that a service still needs."""
