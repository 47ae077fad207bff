CREATE TABLE orders (number text, sender text, receiver text, document text);
CREATE TABLE events (number text, sender text, receiver text);
