-- A dump of a schema that the mirror of 0.8.0 has written. See upgrade.test.ts.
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
CREATE FUNCTION old._float8(jsonb) RETURNS double precision
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) = 'number' THEN $1::float8 END$_$;
CREATE FUNCTION old._jsonb(jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT nullif($1, 'null')$_$;
CREATE FUNCTION old._text(jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $_$SELECT CASE WHEN jsonb_typeof($1) = 'string' THEN $1 #>> '{}' END$_$;
CREATE TABLE old._decree_mirror (
    module text NOT NULL,
    format integer NOT NULL,
    relations text NOT NULL
);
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
CREATE TABLE old._unstorable (
    key text NOT NULL COLLATE pg_catalog."C",
    relation text NOT NULL,
    problem text NOT NULL
);
CREATE VIEW old._problems AS
 SELECT records.relation,
    records.key,
    records.problem
   FROM ( SELECT _unstorable.relation,
            _unstorable.key,
            _unstorable.problem
           FROM old._unstorable
        UNION ALL
         SELECT 'user'::text,
            _raw_user.key,
                CASE
                    WHEN (((jsonb_typeof(_raw_user.value) = 'object'::text) AND (old._text((_raw_user.value -> 'name'::text)) IS NOT NULL)) IS NOT TRUE) THEN 'name does not have its declared type'::text
                    WHEN (((jsonb_typeof(_raw_user.value) = 'object'::text) AND (old._bigint((_raw_user.value -> 'at'::text)) IS NOT NULL)) IS NOT TRUE) THEN 'at does not have its declared type'::text
                    WHEN (((jsonb_typeof(_raw_user.value) = 'object'::text) AND ((old._jsonb((_raw_user.value -> 'it''s \'::text)) IS NULL) OR (old._bigint((_raw_user.value -> 'it''s \'::text)) IS NOT NULL))) IS NOT TRUE) THEN 'it''s \ does not have its declared type'::text
                    ELSE NULL::text
                END AS "case"
           FROM old._raw_user
        UNION ALL
         SELECT 'entry'::text,
            _raw_entry.key,
                CASE
                    WHEN (((jsonb_typeof(_raw_entry.value) = 'object'::text) AND (old._bigint((_raw_entry.value -> 'cents'::text)) IS NOT NULL)) IS NOT TRUE) THEN 'cents does not have its declared type'::text
                    WHEN (((jsonb_typeof(_raw_entry.value) = 'object'::text) AND (old._bigint((_raw_entry.value -> 'at'::text)) IS NOT NULL)) IS NOT TRUE) THEN 'at does not have its declared type'::text
                    ELSE NULL::text
                END AS "case"
           FROM old._raw_entry) records
  WHERE (records.problem IS NOT NULL);
CREATE TABLE old._status (
    module text NOT NULL,
    "position" text NOT NULL,
    revision bigint,
    current_at timestamp with time zone
);
CREATE VIEW old.entry AS
 SELECT old._bigint((_raw_entry.parts -> 'id'::text)) AS id,
    old._bigint((_raw_entry.value -> 'cents'::text)) AS cents,
    old._bigint((_raw_entry.value -> 'at'::text)) AS at
   FROM old._raw_entry;
CREATE VIEW old."user" AS
 SELECT old._text((_raw_user.parts -> 'id'::text)) AS id,
    old._text((_raw_user.value -> 'name'::text)) AS name,
    old._bigint((_raw_user.value -> 'at'::text)) AS at,
    old._bigint((_raw_user.value -> 'it''s \'::text)) AS "it's \"
   FROM old._raw_user;
INSERT INTO old._decree_mirror VALUES ('old', 1, '[{"name":"user","key":{"name":"user","parts":["user",{"name":"id","type":{"kind":"string"}}]},"columns":[{"name":"id","origin":"part id","type":"text","json":"parts -> E''id''"},{"name":"name","origin":"field name","type":"text","json":"value -> E''name''","fits":"jsonb_typeof(value) = ''object'' AND _text(value -> E''name'') IS NOT NULL"},{"name":"at","origin":"field at","type":"bigint","json":"value -> E''at''","fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''at'') IS NOT NULL"},{"name":"it''s \\","origin":"field it''s \\","type":"bigint","json":"value -> E''it''''s \\\\''","fits":"jsonb_typeof(value) = ''object'' AND (_jsonb(value -> E''it''''s \\\\'') IS NULL OR _bigint(value -> E''it''''s \\\\'') IS NOT NULL)"}]},{"name":"entry","key":{"name":"entry","parts":["entry",{"name":"id","type":{"kind":"int"}}]},"columns":[{"name":"id","origin":"part id","type":"bigint","json":"parts -> E''id''"},{"name":"cents","origin":"field cents","type":"bigint","json":"value -> E''cents''","fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''cents'') IS NOT NULL"},{"name":"at","origin":"field at","type":"bigint","json":"value -> E''at''","fits":"jsonb_typeof(value) = ''object'' AND _bigint(value -> E''at'') IS NOT NULL"}]}]');
INSERT INTO old._raw_entry VALUES ('entry/00000000000000000000', '{"id": 0}', '{"at": 1700000000000, "cents": 1}');
INSERT INTO old._raw_entry VALUES ('entry/00000000000000000001', '{"id": 1}', '{"at": 1700000000001, "cents": 1}');
INSERT INTO old._raw_entry VALUES ('entry/00000000000000000002', '{"id": 2}', '{"at": 1700000000002, "cents": 1}');
INSERT INTO old._raw_user VALUES ('user/a', '{"id": "a"}', '{"at": 1000, "name": "Ann"}');
INSERT INTO old._raw_user VALUES ('user/b', '{"id": "b"}', '{"at": 2000, "name": "Ben"}');
INSERT INTO old._status VALUES ('old', '4@3260975f0ee1e6631164b59be03a6553f9dc87c649fdfb005b7a42840bbcdb66', 4, '2027-01-05 20:58:08.748748+00');
ALTER TABLE ONLY old._decree_mirror
    ADD CONSTRAINT _decree_mirror_pkey PRIMARY KEY (module);
ALTER TABLE ONLY old._raw_entry
    ADD CONSTRAINT _key_entry PRIMARY KEY (key);
ALTER TABLE ONLY old._raw_user
    ADD CONSTRAINT _key_user PRIMARY KEY (key);
ALTER TABLE ONLY old._status
    ADD CONSTRAINT _status_pkey PRIMARY KEY (module);
ALTER TABLE ONLY old._unstorable
    ADD CONSTRAINT _unstorable_pkey PRIMARY KEY (key);
