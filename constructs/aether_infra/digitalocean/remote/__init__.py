"""The CLI's access to clusters on DigitalOcean. It runs on the operator's machine."""
