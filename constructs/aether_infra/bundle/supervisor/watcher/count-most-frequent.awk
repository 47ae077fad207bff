# Print how often the most frequent word occurs.

{ for (i = 1; i <= NF; i++) if (++count[$i] > most) most = count[$i] }
END { print most + 0 }
