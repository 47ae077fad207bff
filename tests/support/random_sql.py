"""Seeded random SQL for PostgreSQL, whose strings, names and comments contain whatever could end one of the others."""

# ruff: noqa: S608 - seeded test data

from random import Random

PIECES = [
    *";;??'\"\\$()* aE\n",
    "--",
    "/*",
    "*/",
    "$$",
    "$1",
    "$a$",
    "\r\n",
    "\n-- ",
    "{fn x}",
    "begin atomic",
    "é€",
    ":v",
]


def generate_text(random: Random) -> str:
    return "".join(random.choices(PIECES, k=random.randrange(8)))


def generate_string(random: Random) -> str:
    """A literal in one of the three forms."""
    text = generate_text(random)
    form = random.choice(["plain", "escape", "dollar"])
    if form == "plain":
        return "'" + text.replace("'", "''") + "'"
    if form == "escape":
        escapes = {"\\": ["\\\\"], "'": ["\\'", "''"]}
        return (
            random.choice("eE")
            + "'"
            + "".join(random.choice(escapes.get(each, [each])) for each in text)
            + "'"
        )
    tags = [tag for tag in ("$$", "$a$", "$é_1$") if (text + tag).index(tag) == len(text)]
    tag = random.choice(tags)
    return tag + text + tag


def generate_name(random: Random) -> str:
    quoted = '"c' + generate_text(random).replace('"', '""') + '"'
    return random.choice([quoted, "a$$b", "a$b$", "é$$", "atomic"])


def generate_comment(random: Random) -> str:
    text = generate_text(random)
    if random.random() < 0.5:
        return "--" + text.replace("\r", "").replace("\n", "") + random.choice(["\n", "\r\n"])
    inner = generate_comment(random) if random.random() < 0.3 else ""
    inner = inner if inner.startswith("/*") else ""
    return "/*" + random.choice(["", "/ ", "*"]) + " " + text.replace("*", " * ") + f" {inner} */"


def generate_space(random: Random) -> str:
    return random.choice([" ", "\n", "\r\n\t", generate_comment(random)])


def generate_statements(random: Random, table: str, *, has_block_comments: bool = True) -> list[str]:
    """Statements that create a table, and fill it in several ways. Each word is followed by a space or a comment."""

    def value() -> str:
        return generate_string(random)

    def space(*, is_quoted: bool) -> str:
        text = generate_space(random)
        return " " if text.startswith("/*") and not (has_block_comments or is_quoted) else text

    def write(template: str, *values: str, is_quoted: bool = False) -> str:
        words = [word + space(is_quoted=is_quoted) for word in template.split()]
        remaining = iter(values)
        return "".join(next(remaining) + word[1:] if word.startswith("%") else word for word in words)

    insert = f"INSERT INTO {table} VALUES ( DEFAULT , % )"
    statements = [
        write(f"CREATE TABLE {table} ( id serial , % text DEFAULT % )", generate_name(random), value())
    ]
    for number in range(12):
        name = f"{table}_{number}"
        body = (
            "$body$" + write(f"BEGIN {insert} ; {insert} ; END", value(), value(), is_quoted=True) + "$body$"
        )
        atomic = f"BEGIN ATOMIC {insert} ; SELECT CASE WHEN true THEN % END ; END"
        statements += random.choice(
            [
                [write(insert, value())],
                [write(f"{insert} RETURNING id", value())],
                [
                    write(
                        f"INSERT INTO {table} SELECT 0 , % WHERE % ::jsonb ? % AND % ::jsonb ?| %",
                        value(),
                        "'[\"?\"]'",
                        "'?'",
                        "'[\"a\"]'",
                        "'{a}'",
                    )
                ],
                [write(f"INSERT INTO {table} SELECT 0 , name'\\' || %", value())],
                [write(f"COMMENT ON TABLE {table} IS %", value())],
                [write("DO %", body)],
                [
                    write(f"CREATE FUNCTION {name} ( ) RETURNS text {atomic}", value(), value()),
                    write(f"SELECT {name} ( )"),
                ],
                [write(f"CREATE PROCEDURE {name} ( ) BEGIN ATOMIC END")],
                [write(f"CREATE RULE {name} AS ON DELETE TO {table} DO ( SELECT % ; NOTIFY a )", value())],
            ]
        )
    return statements


def join_statements(random: Random, statements: list[str]) -> str:
    """A script as an editor may save it: with a byte order mark, empty statements, and no last semicolon."""
    separators = [
        generate_space(random) + random.choice(["", f";{generate_space(random)}"]) for _ in statements
    ]
    script = ";".join(
        separator + statement for separator, statement in zip(separators, statements, strict=True)
    )
    return random.choice(["", "\ufeff"]) + script + random.choice(["", ";", ";\n-- the end", "; /* ; */\n"])
