-- A dump of a schema that the mirror of 0.9.0 has written. See upgrade.test.ts.
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
CREATE SCHEMA old;
CREATE FUNCTION old._bigint(jsonb) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) <> 'number' THEN NULL
    WHEN $1::numeric BETWEEN -9223372036854775808 AND 9223372036854775807 AND scale($1::numeric) = 0 THEN $1::bigint END$_$;
CREATE FUNCTION old._boolean(jsonb) RETURNS boolean
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) = 'boolean' THEN $1::boolean END$_$;
CREATE FUNCTION old._bytea(jsonb) RETURNS bytea
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN $1 ->> '$bytes' ~ '^[A-Za-z0-9+/]*={0,2}$' AND length($1 ->> '$bytes') % 4 = 0
    THEN decode($1 ->> '$bytes', 'base64') END$_$;
CREATE FUNCTION old._count_archived() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$ BEGIN
      PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA), true); IF TG_OP = 'TRUNCATE' THEN UPDATE _archives SET records = 0, checksum = 0 WHERE relation = TG_ARGV[0];
        ELSE UPDATE _archives SET records = records + sign * count, checksum = checksum + sign * sum
          FROM (SELECT count(*), coalesce(sum(hash), 0) AS sum FROM changed) totals,
            (SELECT CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END AS sign) signs WHERE relation = TG_ARGV[0];
        END IF; RETURN NULL; END $$;
CREATE FUNCTION old._float8(jsonb) RETURNS double precision
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) = 'number' THEN $1::float8 END$_$;
CREATE FUNCTION old._jsonb(jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT nullif($1, 'null')$_$;
CREATE FUNCTION old._text(jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) = 'string' THEN $1 #>> '{}' END$_$;
CREATE FUNCTION old._truncated() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$ BEGIN
      PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA), true); UPDATE _status SET position = '0', revision = NULL, current_at = NULL, complete = false;
        UPDATE _decree_mirror SET rebuild = true; RETURN NULL; END $$;
CREATE TABLE old._archive_entry (
    key text NOT NULL COLLATE pg_catalog."C",
    parts jsonb NOT NULL,
    value jsonb NOT NULL,
    batch bigint NOT NULL,
    hash integer NOT NULL
);
CREATE TABLE old._archives (
    relation text NOT NULL,
    records bigint DEFAULT 0 NOT NULL,
    archived_before timestamp with time zone,
    problem text,
    checksum bigint DEFAULT 0 NOT NULL,
    batch bigint DEFAULT 0 NOT NULL
);
CREATE TABLE old._decree_mirror (
    module text NOT NULL,
    format integer NOT NULL,
    relations text NOT NULL,
    id text,
    problems text,
    rebuild boolean DEFAULT false NOT NULL
);
CREATE TABLE old._moving (
    relation text NOT NULL,
    batch text NOT NULL
);
CREATE TABLE old._set_aside (
    relation text NOT NULL,
    key text NOT NULL COLLATE pg_catalog."C",
    parts jsonb,
    value jsonb
);
CREATE TABLE old._typed_entry (
    id bigint,
    cents bigint,
    at bigint,
    _key text NOT NULL COLLATE pg_catalog."C",
    _problem text
);
CREATE TABLE old._typed_user (
    id text,
    name text,
    at bigint,
    "it's \" bigint,
    _key text NOT NULL COLLATE pg_catalog."C",
    _problem text
);
CREATE TABLE old._unstorable (
    key text NOT NULL COLLATE pg_catalog."C",
    relation text NOT NULL,
    problem text NOT NULL
);
CREATE VIEW old._problems AS
 SELECT _unstorable.relation,
    _unstorable.key,
    _unstorable.problem
   FROM old._unstorable
UNION ALL
 SELECT _archives.relation,
    NULL::text AS key,
    _archives.problem
   FROM old._archives
  WHERE (_archives.problem IS NOT NULL)
UNION ALL
 SELECT _set_aside.relation,
    _set_aside.key,
    'the record was archived in a history that a restore of Decree has discarded; see _set_aside'::text AS problem
   FROM old._set_aside
UNION ALL
 SELECT 'user'::text AS relation,
    _typed_user._key AS key,
    _typed_user._problem AS problem
   FROM old._typed_user
  WHERE (_typed_user._problem IS NOT NULL)
UNION ALL
 SELECT 'entry'::text AS relation,
    _typed_entry._key AS key,
    _typed_entry._problem AS problem
   FROM old._typed_entry
  WHERE (_typed_entry._problem IS NOT NULL);
CREATE TABLE old._raw_entry (
    key text NOT NULL COLLATE pg_catalog."C",
    parts jsonb NOT NULL,
    value jsonb NOT NULL
);
CREATE TABLE old._raw_user (
    key text NOT NULL COLLATE pg_catalog."C",
    parts jsonb NOT NULL,
    value jsonb NOT NULL
);
CREATE TABLE old._status (
    module text NOT NULL,
    "position" text NOT NULL,
    revision bigint,
    current_at timestamp with time zone,
    complete boolean DEFAULT false NOT NULL
);
CREATE VIEW old.entry AS
 SELECT _typed_entry.id,
    _typed_entry.cents,
    _typed_entry.at
   FROM old._typed_entry
  WHERE ('old._raw_entry'::regclass IS NOT NULL);
CREATE VIEW old."user" AS
 SELECT _typed_user.id,
    _typed_user.name,
    _typed_user.at,
    _typed_user."it's \"
   FROM old._typed_user
  WHERE ('old._raw_user'::regclass IS NOT NULL);
INSERT INTO old._archive_entry VALUES ('entry/00000000000000000000', '{"id": 0}', '{"at": 1700000000000, "cents": 1}', 1, -1648208038);
INSERT INTO old._archive_entry VALUES ('entry/00000000000000000001', '{"id": 1}', '{"at": 1700000000001, "cents": 1}', 1, 1762579786);
INSERT INTO old._archive_entry VALUES ('entry/00000000000000000002', '{"id": 2}', '{"at": 1700000000002, "cents": 1}', 1, -3265873);
INSERT INTO old._archives VALUES ('entry', 3, '2027-01-05 19:58:16.312+00', NULL, 111105875, 1);
INSERT INTO old._decree_mirror VALUES ('old', 2, '[{"name":"user","key":{"name":"user","parts":["user",{"name":"id","type":{"kind":"string"}}]},"columns":[{"name":"id","origin":"part id","type":"text","json":"parts -> E''id''","isDeclared":true,"fits":"_text(parts -> E''id'') IS NOT NULL"},{"name":"name","origin":"field name","type":"text","json":"value -> E''name''","isDeclared":true,"fits":"jsonb_typeof(value) = ''object'' AND _text(value -> E''name'') IS NOT NULL"},{"name":"at","origin":"field at","type":"bigint","json":"value -> E''at''","isDeclared":true,"fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''at'') IS NOT NULL"},{"name":"it''s \\","origin":"field it''s \\","type":"bigint","json":"value -> E''it''''s \\\\''","isDeclared":true,"fits":"jsonb_typeof(value) = ''object'' AND (_jsonb(value -> E''it''''s \\\\'') IS NULL OR _bigint(value -> E''it''''s \\\\'') IS NOT NULL)"}],"filled":"956ec15386b20caf","shown":"37c277afa966666d"},{"name":"entry","key":{"name":"entry","parts":["entry",{"name":"id","type":{"kind":"int"}}]},"columns":[{"name":"id","origin":"part id","type":"bigint","json":"parts -> E''id''","isDeclared":true,"fits":"_bigint(parts -> E''id'') IS NOT NULL"},{"name":"cents","origin":"field cents","type":"bigint","json":"value -> E''cents''","isDeclared":true,"fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''cents'') IS NOT NULL"},{"name":"at","origin":"field at","type":"bigint","json":"value -> E''at''","isDeclared":true,"fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''at'') IS NOT NULL"}],"isArchived":true,"filled":"0b318b0338071827","shown":"539f9d07250c5697"}]', 'old', '12ce034985849229', false);
INSERT INTO old._moving VALUES ('entry', '{"from":{"batch":1,"records":3,"checksum":111105875},"before":1799179098084,"records":[{"key":"entry/00000000000000000005","revision":31957095482003,"row":"[\"entry/00000000000000000005\",{\"id\":5},{\"at\":1700000000005,\"cents\":1}]","hash":1821175567},{"key":"entry/00000000000000000006","revision":31957095482003,"row":"[\"entry/00000000000000000006\",{\"id\":6},{\"at\":1700000000006,\"cents\":1}]","hash":-1549321913}]}');
INSERT INTO old._raw_entry VALUES ('entry/00000000000000000005', '{"id": 5}', '{"at": 1700000000005, "cents": 1}');
INSERT INTO old._raw_entry VALUES ('entry/00000000000000000006', '{"id": 6}', '{"at": 1700000000006, "cents": 1}');
INSERT INTO old._raw_user VALUES ('user/a', '{"id": "a"}', '{"at": 1000, "name": "Ann"}');
INSERT INTO old._raw_user VALUES ('user/b', '{"id": "b"}', '{"at": 2000, "name": "Ben"}');
INSERT INTO old._set_aside VALUES ('entry', 'entry/00000000000000000003', '{"id": 3}', '{"at": 1700000000003, "cents": 1}');
INSERT INTO old._set_aside VALUES ('entry', 'entry/00000000000000000004', '{"id": 4}', '{"at": 1700000000004, "cents": 1}');
INSERT INTO old._status VALUES ('old', '31957095482003@b403d551f63fb868b5d6cc09b196b30861070e06e8ef25e_9fdf96cb8b78278d', 31957095482003, '2027-01-05 20:58:17.987035+00', false);
INSERT INTO old._typed_entry VALUES (0, 1, 1700000000000, 'entry/00000000000000000000', NULL);
INSERT INTO old._typed_entry VALUES (1, 1, 1700000000001, 'entry/00000000000000000001', NULL);
INSERT INTO old._typed_entry VALUES (2, 1, 1700000000002, 'entry/00000000000000000002', NULL);
INSERT INTO old._typed_entry VALUES (5, 1, 1700000000005, 'entry/00000000000000000005', NULL);
INSERT INTO old._typed_entry VALUES (6, 1, 1700000000006, 'entry/00000000000000000006', NULL);
INSERT INTO old._typed_user VALUES ('a', 'Ann', 1000, NULL, 'user/a', NULL);
INSERT INTO old._typed_user VALUES ('b', 'Ben', 2000, NULL, 'user/b', NULL);
ALTER TABLE ONLY old._archive_entry
    ADD CONSTRAINT _akey_entry PRIMARY KEY (key);
ALTER TABLE ONLY old._archives
    ADD CONSTRAINT _archives_pkey PRIMARY KEY (relation);
ALTER TABLE ONLY old._decree_mirror
    ADD CONSTRAINT _decree_mirror_pkey PRIMARY KEY (module);
ALTER TABLE ONLY old._raw_entry
    ADD CONSTRAINT _key_entry PRIMARY KEY (key);
ALTER TABLE ONLY old._raw_user
    ADD CONSTRAINT _key_user PRIMARY KEY (key);
ALTER TABLE ONLY old._moving
    ADD CONSTRAINT _moving_pkey PRIMARY KEY (relation);
ALTER TABLE ONLY old._status
    ADD CONSTRAINT _status_pkey PRIMARY KEY (module);
ALTER TABLE ONLY old._typed_entry
    ADD CONSTRAINT _tkey_entry PRIMARY KEY (_key);
ALTER TABLE ONLY old._typed_user
    ADD CONSTRAINT _tkey_user PRIMARY KEY (_key);
ALTER TABLE ONLY old._unstorable
    ADD CONSTRAINT _unstorable_pkey PRIMARY KEY (key);
CREATE INDEX _batch_entry ON old._archive_entry USING btree (batch);
CREATE INDEX _due_34e34bf3004f3314 ON old._raw_entry USING btree (old._bigint((value -> 'at'::text)), key);
CREATE INDEX _parts_034d72ad600178dd ON old._typed_user USING btree (id);
CREATE INDEX _parts_236e5e9b788b257a ON old._typed_entry USING btree (id);
CREATE INDEX _unfit_entry ON old._typed_entry USING btree (_key) WHERE (_problem IS NOT NULL);
CREATE INDEX _unfit_user ON old._typed_user USING btree (_key) WHERE (_problem IS NOT NULL);
CREATE TRIGGER count_delete AFTER DELETE ON old._archive_entry REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION old._count_archived('entry');
CREATE TRIGGER count_insert AFTER INSERT ON old._archive_entry REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION old._count_archived('entry');
CREATE TRIGGER count_truncate AFTER TRUNCATE ON old._archive_entry FOR EACH STATEMENT EXECUTE FUNCTION old._count_archived('entry');
CREATE TRIGGER truncated AFTER TRUNCATE ON old._raw_entry FOR EACH STATEMENT EXECUTE FUNCTION old._truncated();
CREATE TRIGGER truncated AFTER TRUNCATE ON old._raw_user FOR EACH STATEMENT EXECUTE FUNCTION old._truncated();
CREATE TRIGGER truncated AFTER TRUNCATE ON old._typed_entry FOR EACH STATEMENT EXECUTE FUNCTION old._truncated();
CREATE TRIGGER truncated AFTER TRUNCATE ON old._typed_user FOR EACH STATEMENT EXECUTE FUNCTION old._truncated();
