package driver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// A snapshot has the transactions that had ended when it was made, also where the log's short numbers have begun anew.
func TestSnapshot(t *testing.T) {
	for _, tt := range []struct {
		text string
		xid  uint32
		want bool
	}{
		{"10:20:12,15", 9, true}, {"10:20:12,15", 12, false}, {"10:20:12,15", 13, true}, {"10:20:12,15", 20, false}, {"10:10:", 10, false},
		{"4294967290:4294967300:4294967298", 4294967291, true}, {"4294967290:4294967300:4294967298", 2, false}, {"4294967290:4294967300:4294967298", 3, true},
		{"4294967290:4294967300:4294967298", 9, false}, {"4294967290:4294967292:", 5, false},
	} {
		s, err := parseSnapshot(tt.text)
		if err != nil || s.has(tt.xid) != tt.want {
			t.Errorf("%s has %d: %v (%v), want %v", tt.text, tt.xid, !tt.want, err, tt.want)
		}
	}
	if _, err := parseSnapshot("10:x:"); err == nil {
		t.Error("a damaged snapshot was read")
	}
}

// Values become what they are in PostgreSQL; those that tables do not have, the nearest that they have.
func TestTypes(t *testing.T) {
	const price = 10<<16 | 2 + 4
	for _, tt := range []struct {
		oid      uint32
		modifier int32
		text     string
		typ, get string
	}{
		{16, -1, "t", "boolean", "true"}, {21, -1, "-7", "integer", "-7"}, {20, -1, "9007199254740993", "long", "9007199254740993"},
		{1700, price, "12.50", "decimal(10,2)", "12.50"}, {1700, -1, "1.23456789012345678901", "string", "1.23456789012345678901"},
		{17, -1, `\x6869`, "binary", "hi"}, {1082, -1, "2026-12-24", "date", "2026-12-24"}, {1082, -1, "infinity", "date", "9999-12-31"},
		{1114, -1, "0044-03-15 12:00:00 BC", "timestamp_ntz", "0001-01-01 00:00:00.000000"}, {1184, -1, "2026-12-24 01:02:03.456+00", "timestamp", "2026-12-24T01:02:03.456000Z"},
		{2950, -1, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "string", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	} {
		typ, parse := typeOf(tt.oid, tt.modifier)
		v := column.NewVector(typ)
		if parse == nil {
			parse = changes.AppendText
		}
		if err := parse(v, []byte(tt.text)); err != nil || typ.String() != tt.typ || *column.FormatPartitionValue(v, 0) != tt.get {
			t.Errorf("%d %q: %s %s (%v), want %s %s", tt.oid, tt.text, typ, *column.FormatPartitionValue(v, 0), err, tt.typ, tt.get)
		}
	}
}

// A slot's name is one that PostgreSQL takes, and another one for each source.
func TestSlotName(t *testing.T) {
	if got := slotOf("shop", "source"); got != "weir_shop_source" {
		t.Errorf("got %s", got)
	}
	a, b := slotOf("Shop-1", "source"), slotOf("shop.1", "source")
	if a == b || !slotName.MatchString(a) || !slotName.MatchString(slotOf("a-very-long-name-of-a-pipeline-that-goes-on-and-on-and-on", "source")) {
		t.Errorf("got %s and %s", a, b)
	}
}

// A position is in a server's history if its timeline is the server's, or an ancestor that was left no earlier.
func TestDivergence(t *testing.T) {
	timelines, err := parseTimelines(4, "1\t0/100\tno recovery target specified\n\n# a note\n3\t0/300\tbefore 2027-01-01\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name        string
		timeline    int32
		start, read string
		want        string
	}{
		{"the current timeline", 4, "0/300", "0/900", ""},
		{"an ancestor up to its end", 1, "", "0/100", ""},
		{"an ancestor beyond its end", 3, "0/100", "0/301", "left that timeline at 0/300"},
		{"an abandoned timeline", 2, "0/50", "0/60", "not in the history"},
		{"a later timeline", 5, "0/400", "0/400", "not in the history"},
		{"another standby that was promoted to the same number", 4, "0/350", "0/360", "not in the history"},
	} {
		got := divergence(timelines, changes.History{Timeline: tt.timeline, TimelineStart: tt.start}, parseLSN(tt.read))
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
	if _, err := parseTimelines(2, "1 somewhere"); err == nil {
		t.Error("a damaged history was read")
	}
}

// Each parameter of a connection changes its configuration, or gets a warning. A new one must be added here.
func TestEveryParameterHasAnEffect(t *testing.T) {
	cert, key := batchtest.Certificate(t)
	pair := "sslcert=" + cert + " sslkey=" + key
	tests := []struct{ beside, parameter, value, warning string }{
		{"", "host", "other.invalid", ""}, {"", "port", "1", ""}, {"", "user", "ann", ""}, {"", "password", "p", ""},
		{"", "dbname", "shop", ""}, {"", "sslmode", "disable", ""}, {"", "connect_timeout", "7", ""},
		{"", "target_session_attrs", "read-write", ""}, {"", "application_name", "mine", ""},
		{"sslmode=verify-ca", "sslrootcert", cert, ""}, {"sslmode=require", "sslrootcert", cert, ""},
		{"", "sslrootcert", cert, ""},
		{"sslmode=disable", "sslrootcert", cert, "does not use TLS"},
		{"sslkey=" + key, "sslcert", cert, ""}, {"sslmode=require sslcert=" + cert, "sslkey", key, ""},
		{"sslmode=disable sslkey=" + key, "sslcert", cert, "ignores sslcert"},
		{"sslmode=disable " + pair, "sslpassword", "p", "ignores sslpassword"},
		{"", "sslpassword", "p", "no client certificate"},
		{"host=", "url", "postgres://db.invalid/shop?TimeZone=Asia/Tokyo", "ignores timezone"},
		{"host=", "url", "host=db.invalid sslmode=disable " + pair, "ignores sslkey"},
	}
	untested := slices.Clone(parameters)
	for _, tt := range tests {
		untested = slices.DeleteFunc(untested, func(name string) bool { return name == tt.parameter })
		describe := func(given string) (effects, warnings string) {
			settings := map[string]string{}
			for _, pair := range append(strings.Fields("host=db.invalid "+tt.beside), given) {
				name, value, _ := strings.Cut(pair, "=")
				if settings["connections.postgres.c."+name] = value; value == "" {
					delete(settings, "connections.postgres.c."+name)
				}
			}
			c, err := connection("c", settings)
			if err != nil {
				return err.Error(), ""
			}
			effects = fmt.Sprint(c.Host, c.Port, c.User, c.Password, c.Database, c.ConnectTimeout, c.RuntimeParams, c.ValidateConnect != nil)
			for _, next := range append(c.Fallbacks, &pgconn.FallbackConfig{TLSConfig: c.TLSConfig}) {
				if secure := next.TLSConfig; secure != nil {
					effects += fmt.Sprint(" TLS ", len(secure.Certificates), secure.RootCAs != nil)
				}
			}
			return effects, strings.Join(ignoredParameters("c", settings, c), "\n")
		}
		without, _ := describe("")
		with, warnings := describe(tt.parameter + "=" + tt.value)
		if !strings.Contains(warnings, tt.warning) || tt.warning == "" && (warnings != "" || with == without) {
			t.Errorf("%s beside %q: got %s with the warnings %q, want an effect or %q", tt.parameter, tt.beside, with, warnings, tt.warning)
		}
	}
	if len(untested) > 0 {
		t.Errorf("no effect is declared for %v", untested)
	}
}

// A connection with a certificate never goes on without TLS, and one with an authority verifies the server.
func TestCertificatesNeedTLS(t *testing.T) {
	cert, key := batchtest.Certificate(t)
	for url, verifies := range map[string]bool{
		"host=db.invalid sslrootcert=" + cert:                           true,
		"postgres://db.invalid/shop?sslrootcert=" + cert:                true,
		"postgres://db.invalid/shop?sslcert=" + cert + "&sslkey=" + key: false,
	} {
		c, err := connection("c", map[string]string{"connections.postgres.c.url": url})
		if err != nil || c.TLSConfig == nil || len(c.Fallbacks) > 0 || c.TLSConfig.InsecureSkipVerify == verifies {
			t.Errorf("%s: got %+v, %v", url, c, err)
		}
	}
	prefer := map[string]string{"connections.postgres.c.url": "host=db.invalid sslmode=prefer sslrootcert=" + cert}
	if _, err := connection("c", prefer); err == nil {
		t.Error("an authority is accepted with a mode that ignores it")
	}
}
