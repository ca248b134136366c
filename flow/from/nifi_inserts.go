package from

import "strings"

// putRecords translates PutDatabaseRecord.
func (n *nifi) putRecords(p *processor, w *way) string {
	n.readRecords(p, w)
	return n.tableSink(p, n.insertOptions(p, w), "put-db-record-dcbp-service", poolProperty)
}

// prepareInsert translates ConvertJSONToSQL, which becomes one sink with the PutSQL after it.
func (n *nifi) prepareInsert(p *processor, w *way) {
	w.needJSON(p)
	w.toRows(p, true)
	w.insert = n.insertOptions(p, w)
	for _, to := range p.successors() {
		if to.kind != "PutSQL" {
			p.fault("", "a flow has no SQL text to give to %s: only PutSQL can follow", to.name)
		}
	}
}

// putSQL translates PutSQL.
func (n *nifi) putSQL(p *processor, w *way) string {
	if p.text("", "putsql-sql-statement", "SQL Statement") != "" || w.insert == "" {
		p.fault("", "PutSQL is translated only for the inserts and updates of ConvertJSONToSQL: write a postgres or mysql sink")
		p.foreign = true
		return ""
	}
	return n.tableSink(p, w.insert, "JDBC Connection Pool")
}

func (n *nifi) tableSink(p *processor, options string, poolProperties ...string) string {
	kind, connection := n.database(p, poolProperties...)
	if kind == "" {
		return ""
	}
	return kind + ": {" + options + connection + "}"
}

// insertOptions returns those of the sink that writes the records of a processor to a table.
func (n *nifi) insertOptions(p *processor, w *way) string {
	table := p.required(w, "put-db-record-table-name", "Table Name")
	catalog := p.fixed(w, "", "put-db-record-catalog-name", "Catalog Name", "Database Name")
	if schema := p.fixed(w, "", "put-db-record-schema-name", "Schema Name"); schema != "" {
		table = schema + "." + table
	} else if catalog != "" {
		table = catalog + "." + table
	}
	statement := p.has("put-db-record-statement-type", "Statement Type")
	options := "table: " + quoted(table) + ", match_columns: true"
	kind := p.text("", statement)
	if kind == "Use statement.type Attribute" {
		kind = strings.ToUpper(p.fixedValue(w, statement, "${statement.type}"))
	}
	switch kind {
	case "INSERT":
	case "UPSERT", "INSERT_IGNORE", "UPDATE":
		if w.visits[p] > 1 {
			p.fault(statement, "each path to it becomes a sink of its own, so changes of one row could lose their order: give it one incoming path")
		}
		options += ", statement: " + strings.ToLower(kind)
		if keys := p.fixed(w, "", "put-db-record-update-keys", "Update Keys"); keys != "" {
			options += ", match_key: " + quotedList(strings.Split(keys, ","))
		}
	default:
		p.fault(statement, "only INSERT, UPSERT, INSERT_IGNORE and UPDATE can be translated")
	}
	if strings.HasPrefix(p.text("Ignore", "put-db-record-unmatched-field-behavior", "Unmatched Field Behavior"), "Ignore") {
		options += ", extra_fields: ignore"
	}
	return options
}
