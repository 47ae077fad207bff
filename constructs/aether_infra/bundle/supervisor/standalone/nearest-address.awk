# Print the local address in `/proc/net/fib_trie` that is nearest to the address `peer`, and so is in the same network.

function to_number(address,    bytes) {
    split(address, bytes, ".")
    return ((bytes[1] * 256 + bytes[2]) * 256 + bytes[3]) * 256 + bytes[4]
}
function consider(address,    distance) {
    distance = to_number(address) - to_number(peer)
    if (distance < 0) distance = -distance
    if (nearest != "" && distance >= least) return
    nearest = address
    least = distance
}

$1 ~ /--$/ { leaf = $2 }
/32 host LOCAL/ && leaf !~ /^(127|169\.254)\./ { consider(leaf) }
END { print nearest }
