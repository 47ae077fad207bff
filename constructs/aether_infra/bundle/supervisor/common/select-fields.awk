# Read JSON rows, and print the fields named `first` and `second` of each object in the list named `list`.

function add_field(item, name, value) {
    is_item[item] = 1
    field[item, name] = value
}

BEGIN { FS = "\t" }
$1 == list && NF == 4 { add_field($2, $3, $4) }
END { for (item in is_item) print field[item, first], field[item, second] }
