CREATE TABLE customers (id bigint PRIMARY KEY, name text NOT NULL, joined_at timestamptz NOT NULL, rating numeric NOT NULL);
