package sql

import (
	"testing"

	"github.com/weirstream/weir/sql/internal/sqltext"
)

// The SQL server of 0.4.0 stored this form of x::numeric, which failed for more than 18 decimal places.
func TestStoredNumericCastRounds(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	const cast = "CAST(v AS DECIMAL(38,18))"
	const guarded = `invoke(lambda v: CASE WHEN CASE WHEN contains(lower(v), 'e') THEN TRY_CAST(v AS DOUBLE) <> ` + cast +
		`::VARCHAR::DOUBLE ELSE regexp_matches(v, '\.\d{18}\d*[1-9]') END THEN error('numeric keeps 18 decimal places ` +
		`here, and ' || v || ' has more: round it, or cast it to double precision') ELSE ` + cast + ` END, x)`
	ask(t, s, `CREATE TABLE t AS SELECT '0.1234567890123456789' AS x;
		CREATE VIEW stored AS SELECT `+guarded+` AS a, `+guarded+` + 1 AS b FROM t`)
	answers(t, s, "SELECT a::VARCHAR, b::VARCHAR FROM stored", "0.123456789012345679|1.123456789012345679")
}

// The refresh of an unchanged view keeps a rank a BIGINT, also if its definition has chosen a version of the dialect.
func TestRefreshKeepsTheTypeOfARank(t *testing.T) {
	t.Parallel()
	s := begin(t, newWorld(t).options())
	refresh := func(settings, rank string) string {
		return "REFRESH MATERIALIZED VIEW v FOR JOB 'j' AS " + sqltext.Literal(settings+
			"CREATE MATERIALIZED VIEW v SCHEDULE EVERY 1 HOUR AS SELECT "+rank+" AS place FROM t;")
	}
	const rank, typeOfPlace = "rank() OVER (ORDER BY n)", "SELECT typeof(place) FROM v"
	ask(t, s, "CREATE TABLE t AS SELECT 7 AS n;"+refresh("", "CAST("+rank+" AS BIGINT)"))
	ask(t, s, refresh("SET 'sql.dialect.version' = '1';", rank))
	answers(t, s, typeOfPlace, "BIGINT")
	ask(t, s, "REFRESH MATERIALIZED VIEW v")
	answers(t, s, typeOfPlace, "BIGINT")
	ask(t, s, refresh("", "dense_"+rank))
	answers(t, s, typeOfPlace, "INTEGER")
}
