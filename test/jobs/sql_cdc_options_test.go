package jobs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/plan"
)

// cdcEffects declares the effect of every option that a CDC source accepts. A line has the prefixes of the
// connectors, the options that the table has beside it, the option, and its effect. That is a part of the source or of
// its plan that the option causes, or after "warns" a part of the warning.
const cdcEffects = `
postgres- mysql- | | hostname=other.invalid | //other.invalid:
postgres- mysql- | | port=1 | db.invalid:1/
postgres- mysql- | | username=ann | user=ann
postgres- mysql- | | database-name=other | /other
postgres- mysql- | | table-name=b | b url=
postgres-        | | schema-name=other | table=other.a
mysql-           | | server-time-zone=Asia/Tokyo | Asia/Tokyo
postgres- mysql- | | scan.startup.mode=latest-offset | start=now
postgres- mysql- | | scan.startup.mode=snapshot | until_end=true
postgres- mysql- | | debezium.snapshot.mode=no_data | start=now
postgres- mysql- | | debezium.snapshot.mode=initial_only | until_end=true
postgres-        | | debezium.snapshot.mode=never | resume_slot=true start=now
postgres- mysql- | scan.startup.mode=latest-offset | debezium.snapshot.mode=initial | warns contradicts 'scan.startup.mode'
postgres- mysql- | debezium.snapshot.mode=no_data | scan.startup.mode=initial | warns contradicts 'debezium.snapshot.mode'
postgres- mysql- | debezium.snapshot.mode=initial_only | scan.startup.mode=latest-offset | warns contradicts
postgres-        | | slot.name=s | slot=s
postgres-        | | debezium.slot.name=s | slot=s
postgres-        | debezium.slot.name=s | slot.name=other | warns names another slot
postgres-        | scan.startup.mode=snapshot | slot.name=s | warns does not read the database's log
postgres-        | | debezium.publication.autocreate.mode=disabled | publication=dbz_publication
postgres-        | | debezium.publication.autocreate.mode=all_tables | warns publishes only the table
postgres-        | debezium.publication.autocreate.mode=disabled | debezium.publication.name=p | publication=p
postgres-        | | debezium.publication.name=p | warns Weir creates a publication
postgres-        | | debezium.database.sslcert=/c | sslcert=%2Fc
mysql-           | | jdbc.properties.useSSL=true | ssl-mode=REQUIRED
mysql-           | jdbc.properties.useSSL=true | jdbc.properties.sslmode=VERIFY_IDENTITY | ssl-mode=VERIFY_IDENTITY
mysql-           | debezium.database.sslMode=REQUIRED | jdbc.properties.sslMode=DISABLED | warns replaces it
postgres- mysql- | | scan.incremental.snapshot.backfill.skip=true | warns is ignored
postgres- mysql- | | debezium.slot.drop.on.stop=true | warns is ignored
postgres mysql   | | password=${secret:p} | password=secret:p
postgres mysql   | | scan.watermark.idle-timeout=7s | .Idle="7s"
postgres mysql   | | scan.watermark.follow-clock=7s | .FollowClock="7s"
postgres mysql   | | scan.watermark.max-ahead=7s | .MaxAhead="7s"
postgres mysql   | | lookup.cache.ttl=7s | warns is ignored
postgres mysql   | | table=b | table=b
postgres mysql   | table= | tables=b | tables=b
postgres mysql   | table= | query=q | query=q
postgres mysql   | table= query=q | repeat=7s | repeat=7s
postgres mysql   | table= query=q until_end=true | repeat=7s | warns only once
postgres mysql   | table= query=q | cron=@daily | cron=@daily
postgres mysql   | table= query=q until_end=true | cron=@daily | warns only once
postgres mysql   | table= query=q cron=@daily | time_zone=Asia/Tokyo | time_zone=Asia/Tokyo
postgres mysql   | | connection=other | connection=other
postgres mysql   | | url=KIND://h/d | url=KIND://h/d
postgres mysql   | url=KIND://h/d | user=ann | user=ann
postgres mysql   | | growing=n | growing=n
postgres mysql   | growing=n | every=7s | every=7s
postgres mysql   | | every=7s | warns only to an incremental column
postgres mysql   | | start=now | start=now
postgres mysql   | | until_end=true | until_end=true
postgres         | | slot=s | slot=s
postgres         | growing=n | slot=s | warns does not read the database's log
postgres         | | publication=p | publication=p
postgres         | until_end=true | publication=p | warns does not read the database's log
postgres         | start=now | resume_slot=true | resume_slot=true
postgres         | | resume_slot=true | warns starts with a snapshot
mysql            | | unlogged_changes=stop | unlogged_changes=stop
mysql            | growing=n | unlogged_changes=stop | warns does not read the database's log`

// compileCDC returns the source of a table with some options, and the warnings about it. A later option replaces an
// earlier one, and one without a value is left out.
func compileCDC(connector string, options ...string) (source, warnings string, err error) {
	required := map[string]string{"postgres-cdc": cdcOptions + "schema-name=s", "mysql-cdc": cdcOptions, "postgres": "table=a", "mysql": "table=a"}
	var all []string
	for option := range strings.FieldsSeq(required[connector] + " " + strings.Join(options, " ")) {
		name, value, _ := strings.Cut(option, "=")
		all = slices.DeleteFunc(all, func(earlier string) bool { return strings.HasPrefix(earlier, name+"=") })
		if value != "" {
			all = append(all, option)
		}
	}
	const columns = "(k STRING, n BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts, PRIMARY KEY (k) NOT ENFORCED)"
	job, err := compile(inFlink + tableWith(columns, "connector="+connector+" "+strings.Join(all, " ")) + readX)
	if err != nil {
		return "", "", err
	}
	source = connectorText(opsOf[plan.Scan](job.Plan)[0].Source)
	for _, n := range job.Plan.Nodes {
		source += " " + plan.Fingerprint(n.Op)
	}
	return source, fmt.Sprint(job.Warnings), nil
}

// Every option of a CDC source is obeyed, or gets a warning that names it. The connectors' own tests cover the
// parameters of connections.
func TestEveryCDCOptionHasAnEffect(t *testing.T) {
	for _, connector := range []string{"postgres", "mysql", "postgres-cdc", "mysql-cdc"} {
		_, _, err := compileCDC(connector, "zzzzzzzzzzzzzzzzzzzzzzzz=1")
		_, accepted, found := strings.Cut(fmt.Sprint(err), "there are ") // the compiler lists each key that it has asked for
		if !found {
			t.Fatalf("%s: %v", connector, err)
		}
		undeclared := strings.Split(strings.SplitN(accepted, "\n", 2)[0], ", ")
		declare := func(names ...string) {
			undeclared = slices.DeleteFunc(undeclared, func(name string) bool { return slices.Contains(names, name) })
		}
		declare("connector")
		if !strings.HasSuffix(connector, "-cdc") { // the same table can be a sink, and these are the options of that
			declare("key", "match_columns", "extra_fields", "statement", "match_key", "changes", "batch", "quota")
		}
		for line := range strings.Lines(strings.ReplaceAll(strings.TrimSpace(cdcEffects), "KIND", strings.TrimSuffix(connector, "-cdc"))) {
			cells := strings.Split(line, "|")
			if !slices.ContainsFunc(strings.Fields(cells[0]), func(prefix string) bool { return strings.HasPrefix(connector, prefix) }) {
				continue
			}
			beside, option, effect := cells[1], strings.TrimSpace(cells[2]), strings.TrimSpace(cells[3])
			name, _, _ := strings.Cut(option, "=")
			declare(name)
			without, _, _ := compileCDC(connector, beside)
			with, warnings, err := compileCDC(connector, beside, option)
			warning, warns := strings.CutPrefix(effect, "warns ")
			switch {
			case err != nil && strings.HasSuffix(connector, "-cdc") && !strings.Contains(cells[0], "-"):
				// One of Weir's options conflicts with Flink's.
			case err != nil:
				t.Errorf("%s with %s: %v", connector, option, err)
			case warns && (!strings.Contains(warnings, warning) || !strings.Contains(warnings, "'"+name+"'")):
				t.Errorf("%s with %s: got the warnings %s, want %q", connector, option, warnings, warning)
			case !warns && (!strings.Contains(with, effect) || strings.Contains(without, effect) || strings.Contains(warnings, "'"+name+"'")):
				t.Errorf("%s with %s: got %s and the warnings %s, want %q", connector, option, with, warnings, effect)
			}
		}
		if len(undeclared) > 0 {
			t.Errorf("%s: no effect is declared for %q", connector, undeclared)
		}
	}
}
