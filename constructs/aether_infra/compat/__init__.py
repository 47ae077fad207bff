"""The scripts of earlier releases, for nodes whose settings leave no room for the current ones."""
