package pgwire

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/syntax"
)

// told are the settings that a client hears of at the start.
var told = []string{"server_version", "server_encoding", "client_encoding", "DateStyle", "IntervalStyle", "integer_datetimes", "standard_conforming_strings", "TimeZone"}

// defaults are what clients ask for, by their names in lower case.
var defaults = map[string]string{
	"server_version": serverVersion, "server_encoding": "UTF8", "client_encoding": "UTF8", "datestyle": "ISO, MDY", "intervalstyle": "postgres",
	"integer_datetimes": "on", "standard_conforming_strings": "on", "timezone": "UTC", "max_identifier_length": "63", "bytea_output": "hex",
	"transaction_isolation": "read committed", "default_transaction_isolation": "read committed",
	"transaction_read_only": "off", "default_transaction_read_only": "off",
}

// fixed are the settings that cannot change here, with the spellings of the value that they have.
var fixed = map[string]*regexp.Regexp{
	"client_encoding":             regexp.MustCompile(`^(utf-?8|unicode|sql_ascii)$`),
	"datestyle":                   regexp.MustCompile(`^(iso|mdy|ymd|us|[, ])+$`),
	"intervalstyle":               regexp.MustCompile(`^postgres$`),
	"standard_conforming_strings": regexp.MustCompile(`^(on|true|yes|1)$`),
	"bytea_output":                regexp.MustCompile(`^hex$`),
	"timezone":                    regexp.MustCompile(`^(local|(etc/)?(utc|uct|gmt|zulu|z)?([+-]?0+(:00)?)?)$`),
}

// harmless matches the settings that change neither a result nor what is written. They concern PostgreSQL's planner,
// locks, logs and connections. Floating-point numbers always have all their digits.
var harmless = regexp.MustCompile(`^(application_name|fallback_application_name|extra_float_digits|client_min_messages|lock_timeout|` +
	`idle_\w+_timeout|tcp_\w+|lc_messages|lc_monetary|log_\w+|enable_\w+|jit\w*|geqo\w*|\w+_cost|\w*work_mem|max_parallel_\w+|` +
	`\w+_collapse_limit|effective_cache_size|plan_cache_mode|cursor_tuple_fraction|synchronize_seqscans|synchronous_commit|row_security|` +
	`check_function_bodies|escape_string_warning|xmloption|ssl_renegotiation_limit|(default_)?transaction_deferrable)$`)

var (
	setStatement = regexp.MustCompile(`(?is)^SET\s+(?:(SESSION|LOCAL)\s+)?(?:(TIME\s+ZONE|SCHEMA|NAMES)\s+|"?([\w.]+)"?\s*(?:=|\sTO\b))\s*(.*)$`)
	setModes     = regexp.MustCompile(`(?is)^SET\s+(?:LOCAL\s+)?(SESSION\s+CHARACTERISTICS\s+AS\s+)?TRANSACTION\s+(.*)$`)
	modeWords    = regexp.MustCompile(`(?i)ISOLATION\s+LEVEL\s+(SERIALIZABLE|REPEATABLE\s+READ|READ\s+(?:UN)?COMMITTED)|READ\s+(ONLY|WRITE)|\bSNAPSHOT\b`)
	timeoutValue = regexp.MustCompile(`^(\d+(?:\.\d+)?)\s*(us|ms|s|min|h|d|)$`)
)

// spelledOut are the settings that SET has words for.
var spelledOut = map[string]string{"time zone": "timezone", "schema": "search_path", "names": "client_encoding"}

// timeUnits are PostgreSQL's.
var timeUnits = map[string]time.Duration{"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour}

// settings are those of one connection. Each takes effect, is known to change no result, or is refused.
type settings struct {
	sql     *sql.Session
	initial map[string]string // as the client connected with them
	values  map[string]string // that differ from the defaults
	outside map[string]string // values that hold again when the transaction ends
}

func newSettings(s *sql.Session) *settings {
	return &settings{sql: s, initial: map[string]string{}, values: map[string]string{}, outside: map[string]string{}}
}

func plainWords(text string) string { return strings.ToLower(strings.Join(strings.Fields(text), " ")) }

// get returns a setting's value.
func (s *settings) get(name string) (value string, ok bool) {
	switch name {
	case "search_path":
		return s.sql.Within(), true
	case "transaction isolation level":
		name = "transaction_isolation"
	case "time zone":
		name = "timezone"
	}
	if value, ok = s.values[name]; !ok && strings.HasPrefix(name, "transaction_") {
		value, ok = s.values["default_"+name]
	}
	if !ok {
		value, ok = defaults[name]
	}
	return value, ok
}

// readOnly tells whether statements that write are refused.
func (s *settings) readOnly() bool {
	value, _ := s.get("transaction_read_only")
	return value == "on"
}

// repeatable tells whether a transaction sees one version of each table.
func (s *settings) repeatable() bool {
	value, _ := s.get("transaction_isolation")
	return value == "repeatable read" || value == "serializable"
}

// set gives a setting a value; "" is its default.
func (s *settings) set(ctx context.Context, name, value string) error {
	word := plainWords(strings.Trim(value, `'"`))
	switch short := strings.TrimPrefix(name, "default_"); {
	case name == "search_path":
		if err := s.sql.UseFirst(ctx, value); err != nil {
			return fault("3F000", err)
		}
	case name == "statement_timeout":
		m := timeoutValue.FindStringSubmatch(word)
		if word == "" {
			m = []string{"", "0", ""}
		}
		if m == nil {
			return fault("22023", fmt.Errorf("statement_timeout = %s is not a duration: write a number of milliseconds, or a value such as '30s'", value))
		}
		n, _ := strconv.ParseFloat(m[1], 64) // the pattern has checked it
		s.sql.SetTimeout(time.Duration(min(n*float64(timeUnits[m[2]]), 1<<62)))
	case word == "":
		if _, known := defaults[name]; !known && !harmless.MatchString(name) && name != "role" && name != "session authorization" {
			return unknownSetting(name)
		}
	case short == "transaction_read_only":
		on, known := map[string]bool{"on": true, "true": true, "yes": true, "1": true, "off": false, "false": false, "no": false, "0": false}[word]
		if !known {
			return fault("22023", fmt.Errorf("%s must be on or off, not %s", name, value))
		}
		word = map[bool]string{true: "on", false: "off"}[on]
	case short == "transaction_isolation":
		if !slices.Contains([]string{"read uncommitted", "read committed", "repeatable read", "serializable"}, word) {
			return fault("22023", fmt.Errorf("%s is not an isolation level", value))
		}
	case fixed[name] != nil:
		if fixed[name].MatchString(word) {
			return nil
		}
		cure := "remove the setting from the client"
		if name == "timezone" {
			cure = "convert values with AT TIME ZONE"
		}
		return fault("0A000", fmt.Errorf("this server always uses %s = '%s' and cannot change it to %s: %s", name, defaults[name], value, cure))
	case !harmless.MatchString(name):
		return unknownSetting(name)
	}
	if name == "search_path" || name == "application_name" {
		word = strings.Trim(value, "'")
	}
	if s.values[name] = word; word == "" {
		delete(s.values, name)
	}
	return nil
}

func unknownSetting(name string) error {
	cure := "remove it"
	if name == "spark.sql.sources.partitionoverwritemode" {
		cure = "to replace only the partitions that get new rows, write INSERT OVERWRITE t PARTITION (column) SELECT …"
	}
	return fault("42704", fmt.Errorf("this server does not have the setting %s: %s", name, cure))
}

// setLocal is set until the transaction ends.
func (s *settings) setLocal(ctx context.Context, name, value string) error {
	before := s.values[name]
	if name == "search_path" {
		before = s.sql.Within() // USE changes it too
	}
	err := s.set(ctx, name, value)
	if _, ok := s.outside[name]; !ok && err == nil {
		s.outside[name] = before
	}
	return err
}

// endTransaction takes back what was set for a transaction.
func (s *settings) endTransaction(ctx context.Context) error {
	var errs []error
	for name, value := range s.outside {
		errs = append(errs, s.set(ctx, name, value))
	}
	clear(s.outside)
	return errors.Join(errs...)
}

// setModes takes the isolation level and the access mode of a transaction, or with the prefix default_ of all.
func (s *settings) setModes(ctx context.Context, prefix, modes string) error {
	set := s.setLocal
	if prefix != "" {
		set = s.set
	}
	for _, m := range modeWords.FindAllStringSubmatch(modes, -1) {
		err := fault("0A000", errors.New("this server cannot share a snapshot between connections: use VERSION AS OF"))
		if m[1] != "" {
			err = set(ctx, prefix+"transaction_isolation", m[1])
		} else if m[2] != "" {
			err = set(ctx, prefix+"transaction_read_only", strconv.FormatBool(strings.EqualFold(m[2], "only")))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// run runs a SET, a RESET or a DISCARD.
func (s *settings) run(ctx context.Context, text string) error {
	text = syntax.WithoutComments(text, syntax.DuckDB)
	if words := plainWords(text); words == "reset all" || words == "discard all" {
		var errs []error
		for _, name := range append(slices.Collect(maps.Keys(s.values)), "search_path") {
			errs = append(errs, s.set(ctx, name, s.initial[name]))
		}
		return errors.Join(errs...)
	} else if name, ok := strings.CutPrefix(words, "reset "); ok {
		if long, ok := spelledOut[name]; ok {
			name = long
		}
		return s.set(ctx, name, s.initial[name])
	} else if strings.HasPrefix(words, "discard ") || words == "set session authorization default" || strings.HasPrefix(words, "set constraints ") {
		return nil // there are no cached plans, sequences, other roles or deferred constraints
	}
	if m := setModes.FindStringSubmatch(text); m != nil && m[1] != "" {
		return s.setModes(ctx, "default_", m[2])
	} else if m != nil {
		return s.setModes(ctx, "", m[2])
	}
	m := setStatement.FindStringSubmatch(text)
	if m == nil {
		return fault("0A000", fmt.Errorf("this server does not support %s: it takes SET name = value, SET TIME ZONE and SET TRANSACTION", text))
	}
	name, value := spelledOut[plainWords(m[2])]+strings.ToLower(m[3]), m[4]
	if strings.EqualFold(value, "default") {
		value = s.initial[name]
	}
	if strings.EqualFold(m[1], "local") || strings.HasPrefix(name, "transaction_") {
		return s.setLocal(ctx, name, value)
	}
	return s.set(ctx, name, value)
}

// commandOption is a setting in the parameter options, which is what PGOPTIONS sends.
var commandOption = regexp.MustCompile(`(?:^|\s)(?:-c\s*|--)([\w.-]+)=((?:\\.|\S)*)`)

// start takes the settings that a client connects with. Drivers send their machine's time zone and encoding unasked,
// and are told the real values in return. So those give a warning, where others end the connection.
func (s *settings) start(ctx context.Context, parameters map[string]string) (warnings []error, err error) {
	given := map[string]string{}
	for name, value := range parameters {
		if !slices.Contains([]string{"user", "database", "options"}, name) && !strings.HasPrefix(name, "_pq_.") {
			given[strings.ToLower(name)] = value
		}
	}
	for _, m := range commandOption.FindAllStringSubmatch(parameters["options"], -1) {
		given[strings.ToLower(strings.ReplaceAll(m[1], "-", "_"))] = strings.ReplaceAll(m[2], `\ `, " ")
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		switch err := s.set(ctx, name, given[name]); {
		case err == nil:
			s.initial[name] = given[name]
		case fixed[name] != nil:
			warnings = append(warnings, err)
		default:
			return nil, err
		}
	}
	return warnings, nil
}
