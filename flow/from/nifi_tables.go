package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var jdbc = regexp.MustCompile(`^jdbc:(postgresql|mysql|mariadb)://([^:/?]+)(?::(\d+))?/([^?;]+)(.*)$`)

const poolProperty = "Database Connection Pooling Service"

// database returns the connector for a processor's connection pool, and the option that names the connection. The kind
// is empty after a fault.
func (n *nifi) database(p *processor, names ...string) (kind, option string) {
	id, property := p.word(names...), p.has(names...)
	pool := p.service([]string{"DBCPConnectionPool", "HikariCPConnectionPool"}, names...)
	product := strings.ToLower(p.text("", "db-fetch-db-type", "db-type", "Database Type") + n.outside[id])
	if pool == nil && n.outside[id] == "" {
		p.fault(property, "it is missing")
		p.foreign = true
		return "", ""
	}
	if n.pools[id] == "" {
		n.pools[id] = "default"
		if len(n.pools) > 1 {
			n.pools[id] = fmt.Sprint("database", len(n.pools))
		}
	}
	name := n.pools[id]
	if name != "default" {
		option = ", connection: " + name
	}
	if pool != nil {
		kind = n.connectPool(pool, name)
		p.foreign = kind == ""
		return kind, option
	}
	kind = "postgres"
	if strings.Contains(product, "mysql") || strings.Contains(product, "maria") {
		kind = "mysql"
	}
	n.note(p.spotOf(property), "%s: %s is not in the file: it is taken for %s, and --set connections.%s.%s.host=... and others name it", p.name, n.outside[id], kind, kind, name)
	return kind, option
}

// connectPool adds the settings of a connection, and returns its connector.
func (n *nifi) connectPool(pool *processor, name string) string {
	property := pool.has("Database Connection URL", "db-url", "hikaricp-connection-url")
	m := jdbc.FindStringSubmatch(pool.word(property))
	if m == nil {
		pool.fault(property, "want a PostgreSQL, MySQL or MariaDB, such as jdbc:postgresql://host/database")
		return ""
	}
	kind, base := "postgres", "dbname"
	if m[1] != "postgresql" {
		kind, base = "mysql", "database"
	}
	place := "connections." + kind + "." + name + "."
	for key, value := range map[string]string{"host": m[2], "port": m[3], base: m[4], "user": pool.word("Database User", "db-user", "hikaricp-username")} {
		if value != "" {
			n.settings[place+key] = value
		}
	}
	n.urlParameters(pool, place, m[5])
	n.note(pool.at, "%s: definitions have no passwords: add --set %spassword=secret:%s", pool.name, place, named(pool.name))
	return kind
}

var selectStatement = regexp.MustCompile(`(?i)^(select|with)\b[^;]*[;\s]*$`)

// scheduledQuery makes a source of ExecuteSQL, which runs on the schedule of timer. Without a query of its own, it runs
// the content that it gets.
func (n *nifi) scheduledQuery(p, timer *processor, content string, w *way) string {
	p.reached = true
	kind, connection := n.database(p, poolProperty)
	if kind == "" {
		return ""
	}
	name := p.has("SQL select query", "SQL Query")
	statement := p.fixed(w, content, name)
	if !selectStatement.MatchString(statement) || w.attributes["sql.args.1.type"] != "" {
		p.fault(name, "want one SELECT without parameters: run other statements from a DAG")
	}
	n.queryResult(p, w)
	return fmt.Sprintf("%s: {query: %s, repeat: %s%s}", kind, quoted(statement), n.span(timer), connection)
}

// queryResult notes the format in which a processor writes the rows of a database.
func (n *nifi) queryResult(p *processor, w *way) {
	if strings.HasSuffix(p.kind, "Record") {
		n.writeRecords(p, w)
	} else {
		w.format, w.writer, w.grouped = "Avro", p, p
	}
}

// table makes a source of a processor that looks for new rows of a table, or reads all of them again.
func (n *nifi) table(p *processor, w *way) string {
	kind, connection := n.database(p, poolProperty)
	if kind == "" {
		return ""
	}
	for _, name := range []string{"db-fetch-sql-query", "Custom Query"} {
		if p.text("", name) != "" {
			p.fault(name, "a table is read, and no query: steps choose of its rows")
		}
	}
	growing := p.word("Maximum-value Columns")
	if strings.Contains(growing, ",") {
		p.fault("Maximum-value Columns", "want one column that is greater in each new row: rows are found by it")
	}
	d := standardSQL
	if kind == "mysql" {
		d = mySQL
	}
	if where := p.word("db-fetch-where-clause", "Additional WHERE clause"); where != "" {
		name := p.has("db-fetch-where-clause", "Additional WHERE clause")
		w.add("where: " + quoted(p.sql(name, d, where)))
		if d == mySQL && strings.ContainsAny(where, `'"`) {
			p.fault(name, "MySQL compares strings by their collation, which often ignores case, and a flow compares them exactly: add this condition to the imported flow by hand")
		}
	}
	if columns := p.word("Columns to Return"); columns != "" && columns != "*" {
		n.columns(p, "Columns to Return", d, columns, w)
	}
	n.queryResult(p, w)
	start := ""
	if strings.Contains(p.text("", "initial-load-strategy", "Initial Load Strategy"), "Current") {
		start = ", start: now"
	}
	if growing == "" {
		return fmt.Sprintf("%s: {query: %s, repeat: %s%s}", kind, quoted("SELECT * FROM "+p.need("Table Name")), n.span(p), connection)
	}
	return fmt.Sprintf("%s: {table: %s, growing: %s, every: %s%s}", kind, quoted(p.need("Table Name")), quoted(growing), n.span(p), start+connection)
}

// driverTuning lists the parameters of a JDBC URL that do not change the rows or weaken the connection if they are
// left out.
var driverTuning = strings.Fields("allowPublicKeyRetrieval ApplicationName autoReconnect characterEncoding connectTimeout loginTimeout reWriteBatchedInserts rewriteBatchedStatements " +
	"serverTimezone=UTC socketTimeout ssl=false tcpKeepAlive useCursorFetch useSSL=false useUnicode")

// urlParameters translates the parameters of a JDBC URL into settings that begin with place.
func (n *nifi) urlParameters(pool *processor, place, text string) {
	for _, pair := range strings.FieldsFunc(text, func(c rune) bool { return c == '?' || c == '&' || c == ';' }) {
		switch name, value, _ := strings.Cut(pair, "="); {
		case slices.Contains(driverTuning, name), slices.Contains(driverTuning, pair):
		case name == "sslmode":
			n.settings[place+name] = value
		case pair == "ssl=true" && strings.Contains(place, "postgres"):
			n.settings[place+"sslmode"] = cmp.Or(n.settings[place+"sslmode"], "verify-full")
		default:
			pool.fault(pool.has("Database Connection URL", "db-url", "hikaricp-connection-url"), "its parameter %s cannot be translated: remove it from a copy of the definition, and set its counterpart on the connection", name)
		}
	}
}
