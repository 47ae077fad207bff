# Print the bytes of a line in base 85 as escapes for `printf`, because not every awk can print a null byte.
# The digits are those of `SAFE_DIGITS` in `__init__.py`.

{
    for (i = 33; i < 126; i++) if (i !~ /^(3[4689]|6[02]|92|123)$/) value[sprintf("%c", i)] = digits++
    for (i = 1; i <= length($0); i++) {
        group = group * 85 + value[substr($0, i, 1)]
        if (i % 5) continue
        # Multiplying moves the next byte above the lowest 32 bits. The factor is 2 to the power of -32.
        for (j = 0; j < 4; j++) {
            group *= 256
            printf "\\%o", group * 2.3283064365386963e-10
            group %= 4294967296
        }
    }
}
