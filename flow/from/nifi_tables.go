package from

import (
	"fmt"
	"regexp"
	"strings"
)

var jdbc = regexp.MustCompile(`^jdbc:(postgresql|mysql|mariadb)://([^:/?]+)(?::(\d+))?/([^?;]+)(.*)$`)

const poolProperty = "Database Connection Pooling Service"

var (
	queryProperties = []string{"SQL select query", "SQL Query"}
	whereProperties = []string{"db-fetch-where-clause", "Additional WHERE clause", "Additional WHERE Clause"}
)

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
		kind = n.connectPool(pool, name, p.writes())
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
func (n *nifi) connectPool(pool *processor, name string, writes bool) string {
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
	for _, refused := range n.urlParameters(pool, place, m[5], writes) {
		pool.fault(property, "its parameter %s cannot be translated: remove it from a copy of the definition, and set its counterpart on the connection", refused)
	}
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
	name := p.has(queryProperties...)
	statement := p.fixed(w, content, name)
	if !selectStatement.MatchString(statement) || w.attributes["sql.args.1.type"] != "" {
		p.fault(name, "want one SELECT without parameters: run other statements from a DAG")
	}
	n.queryResult(p, w)
	return fmt.Sprintf("%s: {query: %s, %s%s}", kind, quoted(statement), n.schedule(timer, "repeat"), connection)
}

// queryResult notes the format in which a processor writes the rows of a database.
func (n *nifi) queryResult(p *processor, w *way) {
	if strings.HasSuffix(p.kind, "Record") {
		n.writeRecords(p, w)
	} else {
		w.format, w.writer, w.grouped = "Avro", p, p
	}
}

func (p *processor) queries() bool { return p.kind == "ExecuteSQL" || p.kind == "ExecuteSQLRecord" }

// tableFetch makes one source of GenerateTableFetch and the processor that runs its queries.
func (n *nifi) tableFetch(p *processor, w *way) (source string, at *processor) {
	next := p.next("success")
	if len(next) != 1 || !next[0].queries() || next[0].text("", queryProperties...) != "" || next[0].word(poolProperty) != p.word(poolProperty) {
		p.fault("", "a flow has no SQL text to pass on: only one ExecuteSQL or ExecuteSQLRecord can follow, with the same pool and no query of its own")
		p.foreign = true
		return "", p
	}
	next[0].reached = true
	n.onward(p, w)
	return n.table(p, next[0], w), next[0]
}

// table makes a source of a processor that looks for new rows of a table, or reads all of them again. writer chooses
// their format.
func (n *nifi) table(p, writer *processor, w *way) string {
	kind, connection := n.database(p, poolProperty)
	if kind == "" {
		return ""
	}
	growing := p.word("Maximum-value Columns")
	if strings.Contains(growing, ",") {
		p.fault("Maximum-value Columns", "a flow has one incremental column: choose one that is greater in each new row")
	}
	table := p.need("Table Name")
	query, what := "SELECT * FROM "+table, "table: "+quoted(table)
	if custom := p.word("db-fetch-sql-query", "Custom Query"); custom != "" {
		query = p.tableQuery("(" + custom + ") AS " + table)
		what = "query: " + quoted(query)
	} else {
		n.filterTable(p, kind, w)
	}
	n.queryResult(writer, w)
	if growing == "" {
		return fmt.Sprintf("%s: {query: %s, %s%s}", kind, quoted(query), n.schedule(p, "repeat"), connection)
	}
	if strings.Contains(p.text("", "initial-load-strategy", "Initial Load Strategy"), "Current") {
		connection = ", start: now" + connection
	}
	return fmt.Sprintf("%s: {%s, growing: %s, %s%s}", kind, what, quoted(growing), n.schedule(p, "every"), connection)
}

// tableQuery returns the statement that NiFi builds around a custom query. It ignores Columns to Return.
func (p *processor) tableQuery(from string) string {
	p.seen("Columns to Return")
	if where := p.word(whereProperties...); where != "" {
		from += " WHERE (" + where + ")"
	}
	return "SELECT * FROM " + from
}

// filterTable adds the steps for the condition and the columns of a processor that reads a table.
func (n *nifi) filterTable(p *processor, kind string, w *way) {
	d := standardSQL
	if kind == "mysql" {
		d = mySQL
	}
	if where := p.word(whereProperties...); where != "" {
		name := p.has(whereProperties...)
		w.add("where: " + quoted(p.sql(name, d, where)))
		if d == mySQL && strings.ContainsAny(where, `'"`) {
			p.fault(name, "MySQL compares strings by their collation, which often ignores case, and a flow compares them exactly: add this condition to the imported flow by hand")
		}
	}
	if columns := p.word("Columns to Return"); columns != "" && columns != "*" {
		n.columns(p, "Columns to Return", d, columns, w)
	}
}
