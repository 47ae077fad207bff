# Print when the lifecycle state of `node` was set, or 0. The input has the rows of the list of lifecycle states.

{ entry = $1; field = $2; value = $3 }
field == "nodeId" && value == node { own_entry = entry }
field == "updatedAt" { times[entry] = value }
END { print((own_entry in times) ? times[own_entry] : 0) }
