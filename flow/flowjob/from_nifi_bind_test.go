package flowjob_test

import "testing"

func TestNiFiBindsAttributes(t *testing.T) {
	query := func(sql string) string {
		return group(everyHour, readID, `U UpdateAttribute {"sql.args.1.type":"4","sql.args.1.value":"${id}"}`,
			`Q ExecuteSQLRecord {"Database Connection Pooling Service":"db","Record Writer":"to-json","SQL Query":"`+sql+`"}`,
			"G > success > Look", "Look > matched > U", "U > success > Q", "Q > success > Out")
	}
	checkGraphs(t, []graphCase{
		{query("SELECT '?' FROM t WHERE a >= ${id} OR b LIKE 'it''s ${id}%' OR c = ?"),
			`sql: "SELECT '?' FROM t WHERE a >= ? OR b LIKE ? OR c = ?", parameters: ["_parameter", "_parameter_2", "_parameter_3"]`},
		{query("SELECT * FROM ${id}"), "!binds attributes as values"},
		{query("SELECT * FROM t WHERE a = ${id}0"), "!binds attributes as values"},
		{query("SELECT * FROM t WHERE a IN (${id})"), "!binds attributes as values"},
		{query("SELECT * FROM t WHERE a = DATE '${id}'"), "!binds attributes as values"},
		{query("SELECT j->>${id} FROM t"), "!binds attributes as values"},
		{query("SELECT 1 << ${id}"), "!binds attributes as values"},
		{query("SELECT ?, ?"), "!set sql.args.2.value"},
		{query("DELETE FROM t WHERE a = ?"), "!want one SELECT"},
	})
}
