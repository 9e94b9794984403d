"""Internal. Compares a folder of contracts, Sources and policies with a site, and makes the site match it."""
