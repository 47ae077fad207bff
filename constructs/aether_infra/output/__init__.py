"""What synthesis leaves on disk: `cdktf.out`, the expressions in its JSON, and the local states beside it."""
