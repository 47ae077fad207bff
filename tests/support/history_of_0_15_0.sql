-- What 0.15.0 wrote with a real node of Aether 1.0.0-alpha, dumped by `pg_dump --inserts`. Never change it.
-- migrating_shop.py has the scripts. The connection was cut before the record of V4__d.sql.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
ALTER SCHEMA public OWNER TO postgres;
COMMENT ON SCHEMA public IS '';
CREATE FUNCTION public.count_records() RETURNS integer
    LANGUAGE plpgsql STABLE
    AS $$ BEGIN
        RETURN (SELECT count(*) FROM aether_schema_history); EXCEPTION WHEN undefined_table THEN RETURN 0; END $$;
ALTER FUNCTION public.count_records() OWNER TO postgres;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.aether_schema_history (
    version integer NOT NULL,
    type character varying(16) DEFAULT 'VERSIONED'::character varying NOT NULL,
    description character varying(256) NOT NULL,
    script character varying(512) NOT NULL,
    checksum bigint NOT NULL,
    applied_by character varying(128) NOT NULL,
    applied_at bigint NOT NULL,
    execution_ms integer NOT NULL
);
ALTER TABLE public.aether_schema_history OWNER TO shop;
COMMENT ON TABLE public.aether_schema_history IS 'Migration history for the default search_path of shop';
CREATE TABLE public.gate (
);
ALTER TABLE public.gate OWNER TO postgres;
CREATE TABLE public.notes (
    id integer NOT NULL,
    note text
);
ALTER TABLE public.notes OWNER TO postgres;
CREATE VIEW public.letters AS
 SELECT notes.note
   FROM public.notes;
ALTER TABLE public.letters OWNER TO shop;
CREATE SEQUENCE public.notes_id_seq
    AS integer
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER TABLE public.notes_id_seq OWNER TO postgres;
ALTER SEQUENCE public.notes_id_seq OWNED BY public.notes.id;
ALTER TABLE ONLY public.notes ALTER COLUMN id SET DEFAULT nextval('public.notes_id_seq'::regclass);
INSERT INTO public.aether_schema_history VALUES (1, 'VERSIONED', 'a', 'V1__a.sql', 3353214389, 'node-1', 1799562332860, 20);
INSERT INTO public.aether_schema_history VALUES (2, 'VERSIONED', 'b', 'V002__b.sql', 716510245, 'node-1', 1799562332931, 16);
INSERT INTO public.aether_schema_history VALUES (0, 'REPEATABLE', 'view', 'R__view.sql', 1226113213, 'node-1', 1799562332985, 18);
INSERT INTO public.aether_schema_history VALUES (100, 'VERSIONED', 'other', 'V100__other.sql', 3010636118, 'node-1', 1799562333221, 9);
INSERT INTO public.aether_schema_history VALUES (3, 'VERSIONED', 'c', 'V3__c.sql', 1973186042, 'node-1', 1799562333448, 9);
INSERT INTO public.notes VALUES (1, 'a');
INSERT INTO public.notes VALUES (2, 'b');
INSERT INTO public.notes VALUES (3, 'r');
INSERT INTO public.notes VALUES (4, 'o');
INSERT INTO public.notes VALUES (5, 'c');
SELECT pg_catalog.setval('public.notes_id_seq', 6, true);
ALTER TABLE ONLY public.aether_schema_history
    ADD CONSTRAINT aether_schema_history_pkey PRIMARY KEY (version, type);
REVOKE USAGE ON SCHEMA public FROM PUBLIC;
GRANT ALL ON SCHEMA public TO PUBLIC;
GRANT ALL ON TABLE public.gate TO PUBLIC;
GRANT ALL ON TABLE public.notes TO PUBLIC;
GRANT ALL ON SEQUENCE public.notes_id_seq TO PUBLIC;
