-- pgc stands for pg_catalog and pgi for information_schema. Each statement defines one object.
--
-- catalog.go fills the first five tables. The names of their columns begin with an underscore, so that a subquery in a
-- macro does not capture a column in the macro's argument.
CREATE TABLE pgc.activity (_pid INTEGER, _user VARCHAR, _application VARCHAR, _query VARCHAR, _state VARCHAR, _queued BOOLEAN,
	_address VARCHAR, _port INTEGER, _connected TIMESTAMPTZ, _transaction TIMESTAMPTZ, _started TIMESTAMPTZ, _changed TIMESTAMPTZ,
	_lookups BIGINT, _engine BOOLEAN);
CREATE TABLE pgc.settings (_name VARCHAR, _value VARCHAR);
CREATE TABLE pgc.spaces (_oid BIGINT, _name VARCHAR, _create BOOLEAN);
CREATE TABLE pgc.classes (_oid BIGINT, _name VARCHAR, _space BIGINT, _schema VARCHAR, _columns INTEGER, _bytes BIGINT, _view VARCHAR, _comment VARCHAR,
	_visible BOOLEAN, _select BOOLEAN, _modify BOOLEAN);
CREATE TABLE pgc.columns (_class BIGINT, _name VARCHAR, _number INTEGER, _type BIGINT, _modifier INTEGER, _required BOOLEAN, _comment VARCHAR,
	_readable BOOLEAN);
CREATE TABLE pgc.types AS WITH base(_oid, _name, _shown, _length, _category, _array, _prefix) AS (VALUES
	(16, 'bool', 'boolean', 1, 'B', 1000, 'bool'), (17, 'bytea', 'bytea', -1, 'U', 1001, 'bytea'), (18, 'char', '"char"', 1, 'Z', 1002, 'char'),
	(19, 'name', 'name', 64, 'S', 1003, 'name'), (20, 'int8', 'bigint', 8, 'N', 1016, 'int8'), (21, 'int2', 'smallint', 2, 'N', 1005, 'int2'),
	(23, 'int4', 'integer', 4, 'N', 1007, 'int4'), (25, 'text', 'text', -1, 'S', 1009, 'text'), (26, 'oid', 'oid', 4, 'N', 1028, 'oid'),
	(114, 'json', 'json', -1, 'U', 199, 'json_'), (700, 'float4', 'real', 4, 'N', 1021, 'float4'), (701, 'float8', 'double precision', 8, 'N', 1022, 'float8'),
	(1042, 'bpchar', 'character', -1, 'S', 1014, 'bpchar'), (1043, 'varchar', 'character varying', -1, 'S', 1015, 'varchar'),
	(1082, 'date', 'date', 4, 'D', 1182, 'date_'), (1083, 'time', 'time without time zone', 8, 'D', 1183, 'time_'),
	(1114, 'timestamp', 'timestamp without time zone', 8, 'D', 1115, 'timestamp_'), (1184, 'timestamptz', 'timestamp with time zone', 8, 'D', 1185, 'timestamptz_'),
	(1186, 'interval', 'interval', 16, 'T', 1187, 'interval_'), (1700, 'numeric', 'numeric', -1, 'N', 1231, 'numeric_'),
	(2950, 'uuid', 'uuid', 16, 'U', 2951, 'uuid_'), (3802, 'jsonb', 'jsonb', -1, 'U', 3807, 'jsonb_'))
	SELECT *, 0 AS _element FROM base UNION ALL SELECT _array, '_' || _name, _shown || '[]', -1, 'A', 0, 'array_', _oid FROM base;

CREATE VIEW pgc.pg_namespace AS SELECT _oid AS oid, _name AS nspname, 10 AS nspowner, NULL::VARCHAR[] AS nspacl FROM pgc.spaces
	UNION ALL VALUES (11, 'pg_catalog', 10, NULL), (12, 'information_schema', 10, NULL);
CREATE VIEW pgc.pg_class AS SELECT _oid AS oid, _name AS relname, _space AS relnamespace, 0 AS reltype, 0 AS reloftype, 10 AS relowner, 2 AS relam, _oid AS relfilenode, 0 AS reltablespace,
	0 AS relpages, -1 AS reltuples, 0 AS relallvisible, 0 AS reltoastrelid, false AS relhasindex, false AS relisshared, 'p' AS relpersistence, if(_view = '', 'r', 'v') AS relkind, _columns AS relnatts,
	0 AS relchecks, false AS relhasrules, false AS relhastriggers, false AS relhassubclass, false AS relrowsecurity, false AS relforcerowsecurity, true AS relispopulated,
	'd' AS relreplident, false AS relispartition, false AS relhasoids, NULL::VARCHAR[] AS relacl, NULL::VARCHAR[] AS reloptions, NULL AS relpartbound FROM pgc.classes;
CREATE VIEW pgc.pg_attribute AS SELECT _class AS attrelid, _name AS attname, _type AS atttypid, -1 AS attstattarget, -1 AS attlen, _number AS attnum, 0 AS attndims, _modifier AS atttypmod,
	_required AS attnotnull, false AS atthasdef, '' AS attidentity, '' AS attgenerated, false AS attisdropped, true AS attislocal, 0 AS attinhcount, 0 AS attcollation,
	'p' AS attstorage, '' AS attcompression, NULL AS attacl, NULL AS attoptions, NULL AS attfdwoptions, false AS atthasmissing FROM pgc.columns;
CREATE VIEW pgc.pg_type AS SELECT _oid::BIGINT AS oid, _name AS typname, 11 AS typnamespace, 10 AS typowner, _length AS typlen, _length BETWEEN 1 AND 8 AS typbyval, 'b' AS typtype, _category AS typcategory,
	false AS typispreferred, true AS typisdefined, ','::ENUM(',') AS typdelim, 0 AS typrelid, _element AS typelem, _array AS typarray, 0 AS typbasetype, -1 AS typtypmod, false AS typnotnull, 0 AS typcollation,
	0 AS typsubscript, _prefix || 'in' AS typinput, _prefix || 'out' AS typoutput, _prefix || 'recv' AS typreceive, _prefix || 'send' AS typsend,
	NULL AS typdefault, 0 AS typndims, NULL AS typacl FROM pgc.types;
-- The only functions are those that receive the types, by which Npgsql tells arrays. Their ids are PostgreSQL's.
CREATE MACRO pgc._regproc_oid(x) AS MAP {'boolrecv': 2436, 'bytearecv': 2412, 'charrecv': 2434, 'namerecv': 2422,
	'int8recv': 2408, 'int2recv': 2404, 'int4recv': 2406, 'textrecv': 2414, 'oidrecv': 2418, 'json_recv': 323,
	'float4recv': 2424, 'float8recv': 2426, 'bpcharrecv': 2430, 'varcharrecv': 2432, 'date_recv': 2468,
	'time_recv': 2470, 'timestamp_recv': 2474, 'timestamptz_recv': 2476, 'interval_recv': 2478, 'numeric_recv': 2460,
	'uuid_recv': 2961, 'jsonb_recv': 3805, 'array_recv': 2400}[x];
CREATE VIEW pgc.pg_proc AS SELECT DISTINCT pgc._regproc_oid(_prefix || 'recv')::BIGINT AS oid,
	_prefix || 'recv' AS proname, 11::BIGINT AS pronamespace, 'f' AS prokind,
	if(_element = 0, _oid, 2277)::BIGINT AS prorettype,
	if(_element > 0 OR _oid IN (1042, 1043, 1083, 1114, 1184, 1186, 1700), [2281, 26, 23], [2281])::BIGINT[] AS proargtypes
	FROM pgc.types;
CREATE VIEW pgc.pg_description AS SELECT _oid AS objoid, 1259 AS classoid, 0 AS objsubid, _comment AS description FROM pgc.classes WHERE _comment <> ''
	UNION ALL SELECT _class, 1259, _number, _comment FROM pgc.columns WHERE _comment <> '';
CREATE VIEW pgc.pg_settings AS SELECT _name AS name, _value AS setting, NULL::VARCHAR AS unit FROM pgc.settings;
CREATE VIEW pgc.pg_stat_user_tables AS SELECT _oid AS relid, _schema AS schemaname, _name AS relname, NULL::BIGINT AS n_live_tup FROM pgc.classes WHERE _view = '';
CREATE VIEW pgc.pg_database AS SELECT 1 AS oid, 'lake' AS datname, 10 AS datdba, 6 AS encoding, 'C' AS datcollate, 'C' AS datctype, NULL AS daticulocale, NULL AS daticurules, 'c' AS datlocprovider,
	false AS datistemplate, true AS datallowconn, -1 AS datconnlimit, NULL AS datacl, 0 AS dattablespace;
CREATE VIEW pgc.pg_roles AS SELECT 10 AS oid, 'weir' AS rolname, true AS rolsuper, true AS rolinherit, false AS rolcreaterole, false AS rolcreatedb, true AS rolcanlogin,
	false AS rolreplication, -1 AS rolconnlimit, NULL AS rolvaliduntil, false AS rolbypassrls;
CREATE VIEW pgc.pg_user AS SELECT 'weir' AS usename, 10 AS usesysid, true AS usesuper;
CREATE VIEW pgc.pg_am AS SELECT 2 AS oid, 'delta' AS amname, 't' AS amtype;
CREATE VIEW pgc.pg_tables AS SELECT nspname AS schemaname, relname AS tablename, 'weir' AS tableowner FROM pgc.pg_class c JOIN pgc.pg_namespace n ON n.oid = c.relnamespace WHERE relkind = 'r';
CREATE VIEW pgc.pg_views AS SELECT _schema AS schemaname, _name AS viewname, 'weir' AS viewowner, _view AS definition FROM pgc.classes WHERE _view <> '';

-- The server's connections.
CREATE VIEW pgc.pg_stat_activity AS SELECT 1 AS datid, 'lake' AS datname, _pid AS pid, NULL::INTEGER AS leader_pid,
	10 AS usesysid, _user AS usename, _application AS application_name, _address AS client_addr,
	NULL::VARCHAR AS client_hostname, _port AS client_port, _connected AS backend_start, _transaction AS xact_start,
	_started AS query_start, _changed AS state_change,
	CASE WHEN _queued THEN 'Queue' WHEN _state <> 'active' THEN 'Client' END AS wait_event_type,
	CASE WHEN _queued THEN 'QuerySlot' WHEN _state <> 'active' THEN 'ClientRead' END AS wait_event,
	_state AS state, NULL::BIGINT AS backend_xid, NULL::BIGINT AS backend_xmin, NULL::BIGINT AS query_id, _query AS query,
	'client backend' AS backend_type, _lookups AS index_lookups, _engine AS holds_duckdb FROM pgc.activity;
CREATE MACRO pgc.pg_cancel_backend(id) AS "weir: cancel"(id::BIGINT);

-- catalog.go fills this table too.
CREATE TABLE pgc.pg_indexes (schemaname VARCHAR, tablename VARCHAR, indexname VARCHAR, indexdef VARCHAR);

-- What a lake does not have.
CREATE TABLE pgc.pg_matviews (schemaname VARCHAR, matviewname VARCHAR, matviewowner VARCHAR, definition VARCHAR);
CREATE TABLE pgc.pg_opclass (oid BIGINT, opcname VARCHAR, opcdefault BOOLEAN);
CREATE TABLE pgc.pg_shdescription (objoid BIGINT, classoid BIGINT, description VARCHAR);
CREATE TABLE pgc.pg_attrdef (oid BIGINT, adrelid BIGINT, adnum INTEGER, adbin VARCHAR);
CREATE TABLE pgc.pg_index (indexrelid BIGINT, indrelid BIGINT, indnatts INTEGER, indnkeyatts INTEGER, indisunique BOOLEAN, indisprimary BOOLEAN, indisexclusion BOOLEAN, indisclustered BOOLEAN,
	indisvalid BOOLEAN, indisreplident BOOLEAN, indkey INTEGER[], indclass BIGINT[], indoption INTEGER[], indexprs VARCHAR, indpred VARCHAR, indimmediate BOOLEAN,
	indnullsnotdistinct BOOLEAN, indcollation BIGINT[]);
CREATE TABLE pgc.pg_constraint (oid BIGINT, conname VARCHAR, connamespace BIGINT, contype VARCHAR, condeferrable BOOLEAN, condeferred BOOLEAN, convalidated BOOLEAN, conrelid BIGINT, contypid BIGINT,
	conindid BIGINT, conparentid BIGINT, confrelid BIGINT, confupdtype VARCHAR, confdeltype VARCHAR, confmatchtype VARCHAR, conkey INTEGER[], confkey INTEGER[], conislocal BOOLEAN, conbin VARCHAR);
CREATE TABLE pgc.pg_inherits (inhrelid BIGINT, inhparent BIGINT, inhseqno INTEGER, inhdetachpending BOOLEAN);
CREATE TABLE pgc.pg_policy (oid BIGINT, polname VARCHAR, polrelid BIGINT, polcmd VARCHAR, polpermissive BOOLEAN, polroles BIGINT[], polqual VARCHAR, polwithcheck VARCHAR);
CREATE TABLE pgc.pg_statistic_ext (oid BIGINT, stxrelid BIGINT, stxname VARCHAR, stxnamespace BIGINT, stxkeys INTEGER[], stxkind VARCHAR[], stxstattarget INTEGER);
CREATE TABLE pgc.pg_publication (oid BIGINT, pubname VARCHAR, puballtables BOOLEAN);
CREATE TABLE pgc.pg_publication_rel (oid BIGINT, prpubid BIGINT, prrelid BIGINT, prqual VARCHAR, prattrs INTEGER[]);
CREATE TABLE pgc.pg_publication_namespace (oid BIGINT, pnpubid BIGINT, pnnspid BIGINT);
CREATE TABLE pgc.pg_auth_members (roleid BIGINT, member BIGINT, admin_option BOOLEAN);
CREATE TABLE pgc.pg_trigger (oid BIGINT, tgrelid BIGINT, tgname VARCHAR, tgisinternal BOOLEAN, tgenabled VARCHAR, tgconstraint BIGINT, tgparentid BIGINT);
CREATE TABLE pgc.pg_rewrite (oid BIGINT, rulename VARCHAR, ev_class BIGINT, ev_enabled VARCHAR);
CREATE TABLE pgc.pg_collation (oid BIGINT, collname VARCHAR, collnamespace BIGINT);
CREATE TABLE pgc.pg_enum (oid BIGINT, enumtypid BIGINT, enumsortorder FLOAT, enumlabel VARCHAR);
CREATE TABLE pgc.pg_range (rngtypid BIGINT, rngsubtype BIGINT, rngmultitypid BIGINT);
CREATE TABLE pgc.pg_tablespace (oid BIGINT, spcname VARCHAR);
CREATE TABLE pgc.pg_foreign_server (oid BIGINT, srvname VARCHAR);
CREATE TABLE pgc.pg_foreign_table (ftrelid BIGINT, ftserver BIGINT, ftoptions VARCHAR[]);
CREATE TABLE pgc.pg_depend (classid BIGINT, objid BIGINT, objsubid INTEGER, refclassid BIGINT, refobjid BIGINT, refobjsubid INTEGER, deptype VARCHAR);
CREATE TABLE pgc.pg_sequence (seqrelid BIGINT, seqstart BIGINT, seqincrement BIGINT, seqmin BIGINT, seqmax BIGINT, seqcache BIGINT, seqcycle BOOLEAN);
CREATE TABLE pgc.pg_extension (oid BIGINT, extname VARCHAR, extnamespace BIGINT, extversion VARCHAR);
CREATE TABLE pgi.table_constraints (constraint_catalog VARCHAR, constraint_schema VARCHAR, constraint_name VARCHAR, table_catalog VARCHAR, table_schema VARCHAR, table_name VARCHAR,
	constraint_type VARCHAR, is_deferrable VARCHAR, initially_deferred VARCHAR, enforced VARCHAR, nulls_distinct VARCHAR);
CREATE TABLE pgi.key_column_usage (constraint_catalog VARCHAR, constraint_schema VARCHAR, constraint_name VARCHAR, table_catalog VARCHAR, table_schema VARCHAR, table_name VARCHAR,
	column_name VARCHAR, ordinal_position INTEGER, position_in_unique_constraint INTEGER);

CREATE VIEW pgi.schemata AS SELECT 'lake' AS catalog_name, nspname AS schema_name, 'weir' AS schema_owner FROM pgc.pg_namespace;
CREATE VIEW pgi.tables AS SELECT 'lake' AS table_catalog, _schema AS table_schema, _name AS table_name, if(_view = '', 'BASE TABLE', 'VIEW') AS table_type,
	if(_view = '', 'YES', 'NO') AS is_insertable_into, 'NO' AS is_typed FROM pgc.classes;
CREATE VIEW pgi.views AS SELECT 'lake' AS table_catalog, schemaname AS table_schema, viewname AS table_name, definition AS view_definition FROM pgc.pg_views;
CREATE VIEW pgi.columns AS SELECT 'lake' AS table_catalog, _schema AS table_schema, c._name AS table_name, a._name AS column_name, _number AS ordinal_position, NULL::VARCHAR AS column_default,
	if(_required, 'NO', 'YES') AS is_nullable, _shown AS data_type, NULL::INTEGER AS character_maximum_length,
	(nullif(_modifier, -1) - 4) // 65536 AS numeric_precision, (nullif(_modifier, -1) - 4) % 65536 AS numeric_scale,
	'pg_catalog' AS udt_schema, t._name AS udt_name, 'NO' AS is_identity, 'NEVER' AS is_generated, 'lake' AS udt_catalog,
	CASE _type WHEN 1082 THEN 0 WHEN 1114 THEN 6 WHEN 1184 THEN 6 END AS datetime_precision, NULL::VARCHAR AS collation_name, NULL::VARCHAR AS domain_name
	FROM pgc.columns a JOIN pgc.classes c ON c._oid = _class JOIN pgc.types t ON t._oid = _type ORDER BY table_schema, table_name, ordinal_position;

-- Identifiers and arrays.
CREATE MACRO pgc.quote_ident(x) AS if(regexp_full_match(x, '[a-z_][a-z0-9_]*')
	AND NOT list_contains((SELECT list(keyword_name) FROM duckdb_keywords() WHERE keyword_category IN ('reserved', 'type_function')), x), x, '"' || replace(x, '"', '""') || '"');
CREATE MACRO pgc.quote_literal(x) AS chr(39) || replace(x::VARCHAR, chr(39), chr(39) || chr(39)) || chr(39);
CREATE MACRO pgc.parse_ident(x) AS [if(_part[1] = '"', replace(_part[2:-2], '""', '"'), lower(_part)) FOR _part IN regexp_extract_all(x::VARCHAR, '"(?:[^"]|"")*"|[^.\s]+')];
CREATE MACRO pgc._formatted(f, n, x) AS CASE regexp_extract_all(replace(f, '%%', ''), '%[sIL]')[n]
	WHEN '%I' THEN pgc.quote_ident(x::VARCHAR) WHEN '%L' THEN coalesce(pgc.quote_literal(x), 'NULL') ELSE coalesce(x::VARCHAR, '') END;
CREATE MACRO pgc.format(f, a, b := '', c := '') AS printf(regexp_replace(f, '%[IL]', '%s', 'g'), pgc._formatted(f, 1, a), pgc._formatted(f, 2, b), pgc._formatted(f, 3, c));
CREATE MACRO pgc.array_lower(list, dimension) AS CASE WHEN len(list) > 0 AND dimension = 1 THEN 1 END;
CREATE MACRO pgc.array_upper(list, dimension) AS CASE WHEN len(list) > 0 AND dimension = 1 THEN len(list) END;
CREATE MACRO pgc._pg_expandarray(list) AS {'x': list[1], 'n': 1};

-- Ids of names, and names of ids. Casts call those with an underscore.
CREATE MACRO pgc.to_regclass(x) AS coalesce((SELECT any_value(_oid) FROM pgc.classes WHERE lower(_name) = lower(pgc.parse_ident(x)[-1]) AND coalesce(lower(_schema) = lower(pgc.parse_ident(x)[-2]), _visible)),
	MAP {'pg_class': 1259, 'pg_type': 1247, 'pg_proc': 1255, 'pg_namespace': 2615, 'pg_constraint': 2606, 'pg_database': 1262}[pgc.parse_ident(x)[-1]]);
CREATE MACRO pgc.to_regtype(x) AS (SELECT any_value(_oid) FROM pgc.types WHERE replace(x::VARCHAR, 'pg_catalog.', '') IN (_name, _shown));
CREATE MACRO pgc._regclass(x) AS coalesce(TRY_CAST(x::VARCHAR AS BIGINT), pgc.to_regclass(x));
CREATE MACRO pgc._regclass_name(x) AS (SELECT map(list(_oid), list(if(_visible, '', pgc.quote_ident(_schema) || '.') || pgc.quote_ident(_name))) FROM pgc.classes)[pgc._regclass(x)];
CREATE MACRO pgc._regtype(x) AS coalesce(TRY_CAST(x::VARCHAR AS BIGINT), pgc.to_regtype(x));
CREATE MACRO pgc._regtype_name(x) AS (SELECT any_value(_shown) FROM pgc.types WHERE x::VARCHAR IN (_oid::VARCHAR, _name, _shown));
CREATE MACRO pgc._regnamespace(x) AS (SELECT any_value(_oid) FROM pgc.pg_namespace _n(_oid, _name) WHERE x::VARCHAR IN (_oid::VARCHAR, _name));
CREATE MACRO pgc._regnamespace_name(x) AS (SELECT any_value(_name) FROM pgc.pg_namespace _n(_oid, _name) WHERE x::VARCHAR IN (_oid::VARCHAR, _name));
CREATE MACRO pgc._regproc(x) AS replace(x::VARCHAR, 'pg_catalog.', '');

-- Tables and columns.
CREATE MACRO pgc.pg_table_is_visible(id) AS id IN (SELECT _oid FROM pgc.classes WHERE _visible);
CREATE MACRO pgc.pg_get_viewdef(id, pretty := false) AS (SELECT map(list(_oid), list(_view)) FROM pgc.classes)[pgc._regclass(id)];
CREATE MACRO pgc.pg_table_size(id) AS (SELECT map(list(_oid), list(_bytes)) FROM pgc.classes)[pgc._regclass(id)];
CREATE MACRO pgc.pg_relation_size(id) AS pgc.pg_table_size(id);
CREATE MACRO pgc.pg_total_relation_size(id) AS pgc.pg_table_size(id);
CREATE MACRO pgc.format_type(type, modifier) AS if(type = 1700 AND modifier > 4, 'numeric(' || ((modifier - 4) // 65536) || ',' || ((modifier - 4) % 65536) || ')', pgc._regtype_name(type));
CREATE MACRO pgc.col_description(id, n) AS (SELECT map(list(_class || '.' || _number), list(_comment)) FROM pgc.columns WHERE _comment <> '')[concat(id, '.', n)];
CREATE MACRO pgc.obj_description(id, kind := '') AS (SELECT map(list(_oid), list(_comment)) FROM pgc.classes WHERE _comment <> '')[id::BIGINT];

-- Privileges. The server knows only those of the connection's user, who has none on a table that is hidden from them.
CREATE MACRO pgc._own(who, answer) AS if(who::VARCHAR = (SELECT any_value(_value) FROM pgc.settings WHERE _name = 'session_authorization'), answer,
	error('this server does not tell the privileges of other users: see SHOW GRANTS'));
CREATE MACRO pgc._asks(what, names) AS if(what ILIKE '%with grant option%', error('this server does not tell who can grant a privilege: see SHOW GRANTS'),
	regexp_matches(what::VARCHAR, names, 'i'));
CREATE MACRO pgc._may_change(t, what) AS pgc._asks(what, 'insert|update|delete|truncate') AND coalesce(pgc._regclass(t), 0) IN (SELECT _oid FROM pgc.classes WHERE _modify);
CREATE MACRO pgc._may(t, what) AS pgc._may_change(t, what) OR pgc._asks(what, 'select') AND coalesce(pgc._regclass(t), 0) IN (SELECT _oid FROM pgc.classes WHERE _select);
CREATE MACRO pgc._may_any(t, what) AS pgc._may_change(t, what) OR pgc._asks(what, 'select') AND coalesce(pgc._regclass(t), 0) IN (SELECT _class FROM pgc.columns WHERE _readable);
CREATE MACRO pgc._may_column(t, c, what) AS pgc._may_change(t, what) OR pgc._asks(what, 'select') AND
	concat(pgc._regclass(t), '.', c) IN (SELECT unnest([_class || '.' || _name, _class || '.' || _number]) FROM pgc.columns WHERE _readable);
CREATE MACRO pgc._may_schema(s, what) AS pgc._asks(what, 'usage') AND pgc._regnamespace(s) IS NOT NULL OR
	pgc._asks(what, 'create') AND coalesce(pgc._regnamespace(s), 0) IN (SELECT _oid FROM pgc.spaces WHERE _create);
CREATE MACRO pgc.has_table_privilege(t, what) AS pgc._may(t, what), (who, t, what) AS pgc._own(who, pgc._may(t, what));
CREATE MACRO pgc.has_any_column_privilege(t, what) AS pgc._may_any(t, what), (who, t, what) AS pgc._own(who, pgc._may_any(t, what));
CREATE MACRO pgc.has_column_privilege(t, c, what) AS pgc._may_column(t, c, what), (who, t, c, what) AS pgc._own(who, pgc._may_column(t, c, what));
CREATE MACRO pgc.has_schema_privilege(s, what) AS pgc._may_schema(s, what), (who, s, what) AS pgc._own(who, pgc._may_schema(s, what));
CREATE MACRO pgc._may_connect(what) AS if(lower(trim(what::VARCHAR)) = 'connect', true,
	error('this server does not tell any privilege on the whole lake but CONNECT: use has_schema_privilege'));
CREATE MACRO pgc.has_database_privilege(d, what) AS pgc._may_connect(what), (who, d, what) AS pgc._own(who, pgc._may_connect(what));

-- Functions with one answer. No advisory lock can be taken, so there is none to release.
CREATE MACRO pgc.pg_advisory_unlock_all() AS '';
CREATE MACRO pgc.pg_get_userbyid(id) AS 'weir';
CREATE MACRO pgc.pg_encoding_to_char(id) AS 'UTF8';
CREATE MACRO pgc.pg_get_function_result(id) AS '';
CREATE MACRO pgc.pg_get_function_arguments(id) AS '';
CREATE MACRO pgc.pg_get_statisticsobjdef_columns(id) AS '';
CREATE MACRO pgc.pg_relation_is_publishable(id) AS false;
CREATE MACRO pgc.pg_get_partkeydef(id) AS NULL::VARCHAR;
CREATE MACRO pgc.pg_partition_ancestors(id) AS CAST(id AS BIGINT);
CREATE MACRO pgc.pg_get_indexdef(id, n := 0, pretty := false) AS '';
CREATE MACRO pgc.pg_get_constraintdef(id, pretty := false) AS '';
CREATE MACRO pgc.pg_get_triggerdef(id, pretty := false) AS '';
CREATE MACRO pgc.pg_get_ruledef(id, pretty := false) AS '';
CREATE MACRO pgc.pg_get_serial_sequence(named, col) AS NULL::VARCHAR;
CREATE MACRO pgc.pg_get_expr(tree, id, pretty := false) AS NULL::VARCHAR;
CREATE MACRO pgc.pg_is_in_recovery() AS false;
CREATE MACRO pgc.shobj_description(id, kind := '') AS NULL::VARCHAR;
