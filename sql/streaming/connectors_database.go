package streaming

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/syntax"
)

var (
	jdbcURL = regexp.MustCompile(`^jdbc:(postgres|mysql|mariadb)(?:ql)?://([^/?@=]+)/([^/?@=]+)(?:\?(.*))?$`)

	jdbcTuning = []string{
		"sink.buffer-flush.", "sink.max-retries", "connection.max-retry-timeout", "scan.fetch-size", "scan.auto-commit",
		"scan.partition.num", "lookup.partial-cache.max-rows",
	}
	// driverTuning matches the parameters of a JDBC URL that do not change a result, in lower case and with their values.
	driverTuning = regexp.MustCompile(`^((useunicode|allowpublickeyretrieval|autoreconnect|failoverreadonly|` +
		`maxreconnects|rewritebatched\w+|allowmultiqueries|usecursorfetch|usecompression|\w*prepstmt\w+|preparethreshold|` +
		`\w+timeout|tcpkeepalive|default(row)?fetchsize|applicationname|stringtype|uselegacydatetimecode)=.*|` +
		`(usejdbccomplianttimezoneshift|nullcatalogmeanscurrent|createdatabaseifnotexist|useaffectedrows)=.*|` +
		`character(encoding|setresults)=utf-?8(mb4)?|zerodatetimebehavior=convert_?to_?null|tinyint1isbit=false)$`)
	utcName = regexp.MustCompile(`(?i)^((etc/)?(utc|gmt)|z|\+00:00)$`)

	cdcTuning = []string{
		"server-id", "scan.incremental.", "scan.snapshot.fetch.size", "chunk-", "split-key.", "connect.", "heartbeat.",
		"connection.pool.size", "scan.lsn-commit.", "scan.newly-added-table.", "decoding.plugin.name", "changelog-mode",
		"debezium.plugin.name", "debezium.heartbeat.", "debezium.snapshot.locking.mode", "debezium.snapshot.fetch.size",
		"debezium.max.", "debezium.poll.interval.ms", "debezium.slot.drop.on.stop", "debezium.decimal.handling.mode",
	}
)

// jdbcConnector returns the connector for the database in the URL of a jdbc table.
func (c *compiler) jdbcConnector(t *table) string {
	o := optionOf(t.Syntax.Options, "url")
	if o == nil {
		c.fail(t.at, BadOption, "the connector jdbc needs a 'url', such as 'jdbc:postgresql://HOST:5432/DATABASE'")
	}
	m := jdbcURL.FindStringSubmatch(o.Value)
	if m == nil { // the message leaves out the value, which may have a password
		c.stop(errorAt(o.ValueAt, BadOption, "the connector jdbc supports PostgreSQL, MySQL and MariaDB: "+
			"want jdbc:postgresql://HOST:PORT/DATABASE, or the same with mysql or mariadb"))
	}
	return strings.Replace(m[1], "mariadb", "mysql", 1)
}

// translateJDBC takes the options of a jdbc table. As a source, it is read once.
func (e *endpoint) translateJDBC(t *table, sink bool) {
	e.take("driver") // it follows from the URL
	e.move("username", "user")
	o, name := e.take("url"), e.require("table-name").Value
	m := jdbcURL.FindStringSubmatch(o.Value)
	if m == nil {
		e.fail(o, "'url' is not that of a PostgreSQL, MySQL or MariaDB database")
		return
	}
	parameters, err := url.ParseQuery(m[4])
	if err != nil {
		e.fail(o, "the parameters of 'url' are not understood: write ?a=1&b=2, with percent escapes")
	}
	if schema := parameters.Get("currentSchema"); schema != "" && !strings.Contains(name, ".") {
		name = schema + "." + name
	}
	parameters.Del("currentSchema")
	e.setServer(t, o, url.URL{Host: e.firstHost(o, m[2]), Path: m[3]}, parameters)
	e.lookup.table = name
	if query := e.readScanQuery(t, name); query != "" && !sink {
		e.set(e.values, "query", nil, query)
	} else {
		e.set(e.values, "table", nil, name)
	}
	if !sink {
		e.needsFields = true // a column that the table lacks is a mistake, and not null
		e.set(e.values, "until_end", nil, "true")
	}
}

// readScanQuery returns the query that a jdbc source runs, or "" if it reads its whole table. Flink reads only the rows
// between the bounds of its partitions.
func (e *endpoint) readScanQuery(t *table, name string) string {
	query, by := e.text("scan.query", ""), e.take("scan.partition.column")
	if by == nil {
		return query
	}
	bound := func(key string) int64 {
		o := e.require(key)
		n, err := strconv.ParseInt(cmp.Or(o.Value, "0"), 10, 64)
		if err != nil {
			e.reject(o, errors.New("want a whole number"))
		}
		return n
	}
	quote := func(name string) string {
		if t.flavor.connector == "mysql" {
			return "`" + strings.NewReplacer("`", "``", ".", "`.`").Replace(name) + "`"
		}
		return name // as in Flink, PostgreSQL folds it to lower case
	}
	from := quote(name)
	if query != "" {
		from = "(" + query + ") q"
	}
	return fmt.Sprintf("SELECT * FROM %s WHERE %s BETWEEN %d AND %d", from, quote(by.Value),
		bound("scan.partition.lower-bound"), bound("scan.partition.upper-bound"))
}

// readJDBCCache takes the options of a lookup's cache. A row is never older than Flink's could be.
func (e *endpoint) readJDBCCache() {
	e.lookup.keep = e.duration("lookup.cache.ttl", 0)
	partial := e.duration("lookup.partial-cache.expire-after-write", 0)
	if d := e.duration("lookup.partial-cache.expire-after-access", 0); d > 0 {
		partial = min(d, cmp.Or(partial, d))
	}
	if e.choice("lookup.cache", "NONE", "PARTIAL") == "PARTIAL" {
		e.lookup.keep = partial
	}
	for _, key := range []string{"lookup.cache.caching-missing-key", "lookup.partial-cache.cache-missing-key"} {
		if e.choice(key, "true", "false") == "false" {
			e.lookup.keep = 0
		}
	}
}

// setServer sets the option url, given the parameters of a JDBC driver. at is the option that names the server.
func (e *endpoint) setServer(t *table, at *syntax.Option, server url.URL, parameters url.Values) {
	own, mysql := url.Values{}, t.flavor.connector == "mysql"
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		key, value := strings.ToLower(name), parameters.Get(name)
		switch on := strings.EqualFold(value, "true"); {
		case key == "user", key == "password":
			given := &syntax.Option{Span: at.Span, Key: key, Value: value}
			e.set(e.values, key, at, e.valueOf(spec.Option{Secret: key == "password"}, given)...)
		case mysql && key == "sslmode":
			own.Set("ssl-mode", strings.ToUpper(value))
		case mysql && (key == "usessl" || key == "requiressl" || key == "verifyservercertificate"):
			switch {
			case !on:
			case parameters.Has("sslMode"), strings.EqualFold(parameters.Get("useSSL"), "false"):
				e.warn(at, "the JDBC parameter %s is ignored, because sslMode or useSSL decides about TLS", name)
			case key == "verifyservercertificate": // it comes last; Weir also verifies the name of the host
				own.Set("ssl-mode", "VERIFY_IDENTITY")
			case !own.Has("ssl-mode"): // another spelling of sslMode comes before useSSL
				own.Set("ssl-mode", "REQUIRED")
			}
		case !mysql && key == "ssl":
			if on || value == "" {
				own.Set("sslmode", "verify-full") // sslmode comes later, and replaces it
			}
		case !mysql && slices.Contains([]string{"sslmode", "sslrootcert", "sslcert", "sslkey"}, key):
			own.Set(key, value)
		case key == "servertimezone", key == "connectiontimezone": // its effect depends on the zone of Flink's JVM
			if !utcName.MatchString(value) {
				e.fail(at, "the JDBC parameter %s=%s is not supported, because DATETIME values are not converted, and "+
					"MySQL's TIMESTAMP values are in UTC: remove it, and convert in the query with CONVERT_TZ where "+
					"a time should move", name, value)
			}
		case driverTuning.MatchString(strings.ToLower(name + "=" + value)):
			e.warn(at, "the JDBC parameter %s is ignored", name)
		default:
			e.fail(at, "the JDBC parameter %s is not supported: remove it", name)
		}
	}
	e.valueOf(spec.Option{}, &syntax.Option{Span: at.Span, Key: at.Key, Value: server.Host + server.Path}) // no secrets
	server.Scheme, server.RawQuery = t.flavor.connector, own.Encode()
	e.set(e.values, "url", at, server.String())
}

// translateCDC takes the options of a postgres-cdc or mysql-cdc table.
func (e *endpoint) translateCDC(t *table) {
	name := func(key string) string {
		o := e.require(key)
		if strings.ContainsAny(o.Value, `*+?|[(\^,`) {
			e.reject(o, errors.New("a pattern is not supported: declare each table, and read them with UNION ALL"))
		}
		return o.Value
	}
	e.move("username", "user")
	host, table, port, parameters := e.require("hostname"), name("table-name"), "3306", url.Values{}
	for _, prefix := range []string{"jdbc.properties.", "debezium.database."} {
		for _, o := range e.takeAll(hasPrefix(prefix)) {
			parameter := strings.TrimPrefix(o.Key, prefix)
			if parameters.Has(parameter) && parameters.Get(parameter) != o.Value {
				e.warn(o, "the option 'jdbc.properties.%s' is ignored, because '%s' replaces it", parameter, o.Key)
			}
			parameters.Set(parameter, o.Value)
		}
	}
	if t.flavor.connector == "postgres" {
		table, port = name("schema-name")+"."+table, "5432"
		e.readReplication()
	} else if o := e.take("server-time-zone"); o != nil && !utcName.MatchString(o.Value) {
		e.serverZone = o.Value
	}
	server := url.URL{Host: net.JoinHostPort(host.Value, e.text("port", port)), Path: name("database-name")}
	e.setServer(t, host, server, parameters)
	e.set(e.values, "table", nil, table)
	e.readStartMode(t)
}

// A startMode is where a CDC table starts. Of two modes that contradict each other, the later one in this list wins.
type startMode int

const (
	snapshotThenLog startMode = iota
	logFromNow
	logFromSlot // the changes that the slot holds already
	snapshotOnly
)

// startModes are the meanings of the values of Flink's 'scan.startup.mode' and of Debezium's 'snapshot.mode'.
var startModes = map[string]startMode{
	"initial": snapshotThenLog, "latest-offset": logFromNow, "schema_only": logFromNow, "no_data": logFromNow,
	"never": logFromSlot, "snapshot": snapshotOnly, "initial_only": snapshotOnly,
}

// readStartMode takes the two options that say where a CDC table starts.
func (e *endpoint) readStartMode(t *table) {
	const flinkKey, debeziumKey = "scan.startup.mode", "debezium.snapshot.mode"
	winner, loser := optionOf(e.unread, flinkKey), optionOf(e.unread, debeziumKey)
	flink := startModes[e.choice(flinkKey, "initial", "latest-offset", "snapshot")]
	debezium := startModes[e.choice(debeziumKey, "initial", "initial_only", "schema_only", "no_data", "never")]
	if debezium > flink {
		winner, loser = loser, winner
	}
	if winner != nil && loser != nil && flink != debezium {
		e.warn(loser, "the option '%s' = '%s' is ignored, because it contradicts '%s' = '%s': remove one of them",
			loser.Key, loser.Value, winner.Key, winner.Value)
	}
	switch mode := max(flink, debezium); {
	case debezium == logFromSlot && t.flavor.connector == "mysql":
		e.fail(nil, "the binary log cannot be read from its start: remove 'debezium.snapshot.mode'")
	case mode == snapshotOnly:
		e.set(e.values, "until_end", nil, "true")
	case mode == logFromSlot:
		e.set(e.values, "start", nil, "now")
		e.set(e.values, "resume_slot", nil, "true")
	case mode == logFromNow:
		e.set(e.values, "start", nil, "now")
	}
}

// readReplication takes the options of PostgreSQL's slot and publication.
func (e *endpoint) readReplication() {
	debezium, flink := e.take("debezium.slot.name"), e.take("slot.name")
	if o := cmp.Or(debezium, flink); o != nil {
		e.set(e.values, "slot", o, o.Value)
	}
	if debezium != nil && flink != nil && debezium.Value != flink.Value {
		e.warn(flink, "the option '%s' is ignored, because '%s' names another slot", flink.Key, debezium.Key)
	}
	const nameKey, modeKey = "debezium.publication.name", "debezium.publication.autocreate.mode"
	name, given := e.take(nameKey), optionOf(e.unread, modeKey)
	switch mode := e.choice(modeKey, "filtered", "all_tables", "disabled"); {
	case mode == "disabled" && name == nil:
		e.set(e.values, "publication", given, "dbz_publication")
		return
	case mode == "disabled":
		e.set(e.values, "publication", name, name.Value)
		return
	case mode == "all_tables":
		e.warn(given, "the option '%s' is ignored, and Weir publishes only the table that it reads", modeKey)
	}
	if name != nil {
		e.warn(name, "the option '%s' is ignored, and Weir creates a publication: name an existing one in 'publication'", nameKey)
	}
}

// withSourceNames returns the columns of a CDC table, with constants for the metadata that repeats its options.
func withSourceNames(s *syntax.DeclareTable) []*syntax.ColumnDef {
	return mapped(s.Columns, func(def *syntax.ColumnDef) *syntax.ColumnDef {
		if def.Metadata == nil {
			return def
		}
		what, isName := strings.CutSuffix(metadataKey(def), "_name")
		o := optionOf(s.Options, what+"-name")
		if !isName || o == nil {
			return def
		}
		value := &syntax.Literal{Span: def.Span, Kind: syntax.String, Value: o.Value}
		return &syntax.ColumnDef{Span: def.Span, Name: def.Name, Computed: value}
	})
}
