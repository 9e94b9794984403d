"""Cases of whatever answers people and programs: the API, alerts, orders, fleets."""
