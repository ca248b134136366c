package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var jdbc = regexp.MustCompile(`^jdbc:(postgresql|mysql|mariadb)://([^:/?]+)(?::(\d+))?/([^?;]+)(.*)$`)

// table makes a source of a processor that looks for new rows of a table.
func (n *nifi) table(p *processor, w *way) string {
	pool := p.word("Database Connection Pooling Service")
	at := p.service([]string{"DBCPConnectionPool", "HikariCPConnectionPool"}, "Database Connection Pooling Service")
	product := strings.ToLower(p.text("", "db-fetch-db-type", "Database Type"))
	kind := "postgres"
	switch {
	case at == nil && n.outside[pool] == "":
		p.fault("Database Connection Pooling Service", "it is missing")
		p.reached = false // its other properties were not read
		return ""
	case at == nil:
		if strings.HasPrefix(product, "mysql") {
			kind = "mysql"
		}
		n.note(p.spotOf("Database Connection Pooling Service"), "%s: %s is not in the file: it is taken for %s, and --set connections.%s.default.host=... and others name it", p.name, n.outside[pool], kind, kind)
	default:
		m := jdbc.FindStringSubmatch(at.word("Database Connection URL", "db-url", "hikaricp-connection-url"))
		if m == nil {
			at.fault(at.has("Database Connection URL", "db-url", "hikaricp-connection-url"), "want a PostgreSQL, MySQL or MariaDB, such as jdbc:postgresql://host/database")
			p.reached, at.reached = false, false // their other properties were not read
			return ""
		}
		base := "dbname"
		if m[1] != "postgresql" {
			kind, base = "mysql", "database"
		}
		place := "connections." + kind + ".default."
		for name, value := range map[string]string{"host": m[2], "port": m[3], base: m[4], "user": at.word("Database User", "db-user", "hikaricp-username")} {
			if old := n.settings[place+name]; old != "" && old != value {
				at.fault("", "it is another database than the one before: give each a definition of its own")
			} else if value != "" {
				n.settings[place+name] = value
			}
		}
		n.urlParameters(at, place, m[5])
		n.note(at.at, "%s: definitions have no passwords: add --set %spassword=secret:%s", at.name, place, named(at.name))
	}
	for _, name := range []string{"db-fetch-sql-query", "Custom Query"} {
		if p.text("", name) != "" {
			p.fault(name, "a table is read, and no query: steps choose of its rows")
		}
	}
	growing := p.word("Maximum-value Columns")
	if growing == "" || strings.Contains(growing, ",") {
		p.fault("Maximum-value Columns", "want one column that is greater in each new row: rows are found by it")
	}
	d := standardSQL
	if kind == "mysql" {
		d = mySQL
	}
	if where := p.word("db-fetch-where-clause", "Additional WHERE clause"); where != "" {
		name := p.has("db-fetch-where-clause", "Additional WHERE clause")
		w.steps = append(w.steps, "where: "+quoted(p.sql(name, d, where)))
		if d == mySQL && strings.ContainsAny(where, `'"`) {
			p.fault(name, "MySQL compares strings by their collation, which often ignores case, and a flow compares them exactly: add this condition to the imported flow by hand")
		}
	}
	if columns := p.word("Columns to Return"); columns != "" && columns != "*" {
		n.columns(p, "Columns to Return", d, columns, w)
	}
	n.records(p, w)
	if p.kind == "QueryDatabaseTable" {
		w.avro = p
	}
	start := ""
	if strings.Contains(p.text("", "initial-load-strategy", "Initial Load Strategy"), "Current") {
		start = ", start: now"
	}
	return fmt.Sprintf("%s: {table: %s, growing: %s, every: %s%s}", kind, quoted(p.need("Table Name")), quoted(growing), n.span(p), start)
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
