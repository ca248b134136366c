package pgwire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// told are the settings that a client hears of at the start.
var told = []string{"server_version", "server_encoding", "client_encoding", "DateStyle", "IntervalStyle", "integer_datetimes", "standard_conforming_strings", "TimeZone"}

// defaults are what clients ask for, by their names in lower case.
var defaults = map[string]string{
	"server_version": serverVersion, "server_encoding": "UTF8", "client_encoding": "UTF8", "datestyle": "ISO, MDY", "intervalstyle": "postgres",
	"integer_datetimes": "on", "standard_conforming_strings": "on", "timezone": "UTC", "max_identifier_length": "63", "bytea_output": "hex",
	"transaction_isolation": "read committed", "default_transaction_isolation": "read committed",
	"server_version_num": "160000", "application_name": "", "statement_timeout": "0", "lock_timeout": "0", "extra_float_digits": "1",
	"jit": "off", "max_index_keys": "32", "lc_collate": "C", "lc_ctype": "C", "is_superuser": "off", "in_hot_standby": "off",
	"default_table_access_method": "delta", "default_tablespace": "", "client_min_messages": "notice",
	"transaction_read_only": "off", "default_transaction_read_only": "off", "max_lag": "",
}

// fixed are the settings that cannot change here, with the spellings of the value that they have.
var fixed = map[string]*regexp.Regexp{
	"client_encoding":             regexp.MustCompile(`^(utf-?8|unicode|sql_ascii)$`),
	"datestyle":                   regexp.MustCompile(`^(iso|mdy|ymd|us|[, ])+$`),
	"intervalstyle":               regexp.MustCompile(`^postgres$`),
	"standard_conforming_strings": regexp.MustCompile(`^(on|true|yes|1)$`),
	"bytea_output":                regexp.MustCompile(`^hex$`),
}

// utc matches the spellings of the default time zone.
var utc = regexp.MustCompile(`^(local|(etc/)?(utc|uct|gmt|zulu|z)?([+-]?0+(:00)?)?)$`)

// harmless matches the settings that change neither a result nor what is written. They concern PostgreSQL's planner,
// locks, logs and connections. Floating-point numbers always have all their digits.
var harmless = regexp.MustCompile(`^(application_name|fallback_application_name|extra_float_digits|client_min_messages|lock_timeout|` +
	`idle_\w+_timeout|tcp_\w+|lc_messages|lc_monetary|log_\w+|enable_\w+|jit\w*|geqo\w*|\w+_cost|\w*work_mem|max_parallel_\w+|` +
	`\w+_collapse_limit|effective_cache_size|plan_cache_mode|cursor_tuple_fraction|synchronize_seqscans|synchronous_commit|row_security|` +
	`check_function_bodies|escape_string_warning|xmloption|ssl_renegotiation_limit|(default_)?transaction_deferrable)$`)

var (
	setStatement = regexp.MustCompile(`(?is)^SET\s+(?:(SESSION|LOCAL)\s+)?(?:(TIME\s+ZONE|SCHEMA|NAMES)\s+|["']?([\w.]+)["']?\s*(?:=|\sTO\b))\s*(.*)$`)
	setModes     = regexp.MustCompile(`(?is)^SET\s+(?:LOCAL\s+)?(SESSION\s+CHARACTERISTICS\s+AS\s+)?TRANSACTION\s+(.*)$`)
	sparkSetting = regexp.MustCompile(`^(spark|hive)(\.\w+)+$`)
	timeoutValue = regexp.MustCompile(`^(\d+(?:\.\d+)?)\s*(us|ms|s|min|h|d|)$`)
)

// spelledOut are other names of settings.
var spelledOut = map[string]string{"time zone": "timezone", "schema": "search_path", "names": "client_encoding",
	"transaction isolation level": "transaction_isolation", "sql.dialect": "dialect"}

// timeUnits are PostgreSQL's.
var timeUnits = map[string]time.Duration{"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour}

// settings are those of one connection. Each takes effect, is known to change no result, or is refused.
type settings struct {
	sql     *sql.Session
	initial map[string]string // as the client connected with them
	values  map[string]string // that differ from the defaults
	outside map[string]string // values that hold again when the transaction ends
	before  map[string]string // values at BEGIN, which a rollback restores
	heard   map[string]string // what the client was told last

	user, serverDialect string
	grammar             syntax.Dialect
	serverZone          string
	serverOperators     string
	maxLag              time.Duration // as in index.Freshness
	reported            bool          // only lookups have run since report
}

func newSettings(s *sql.Session, user, dialect string) *settings {
	return &settings{
		sql: s, user: user, serverDialect: cmp.Or(dialect, sql.Dialects[0]), serverZone: s.TimeZone().String(),
		initial: map[string]string{}, values: map[string]string{}, outside: map[string]string{}, heard: map[string]string{},
	}
}

// report tells the client of changes to the settings that drivers follow.
func (s *settings) report(send func(pgproto3.BackendMessage)) {
	if s.reported {
		return
	}
	s.reported = true
	for _, name := range told {
		if value, _ := s.get(strings.ToLower(name)); value != s.heard[name] {
			s.heard[name] = value
			send(&pgproto3.ParameterStatus{Name: name, Value: value})
		}
	}
}

func (s *settings) dialect() string { return cmp.Or(s.values["dialect"], s.serverDialect) }

// operators returns one of Operators, or "" if neither the connection nor the server has chosen.
func (s *settings) operators() string { return cmp.Or(s.values["operators"], s.serverOperators) }

// names returns those of all settings that have a value, in order.
func (s *settings) names() []string {
	names := []string{"dialect", "operators", "search_path", "session_authorization"}
	names = slices.AppendSeq(names, maps.Keys(defaults))
	names = slices.AppendSeq(names, maps.Keys(s.values))
	slices.Sort(names)
	return slices.Compact(names)
}

func plainWords(text string) string { return strings.ToLower(strings.Join(strings.Fields(text), " ")) }

// folded returns the name under which a setting is kept. Only those of Spark keep their letter case.
func folded(name string) string {
	if name = strings.TrimSpace(name); sparkSetting.MatchString(name) {
		return name
	}
	return plainWords(name)
}

// get returns a setting's value.
func (s *settings) get(name string) (value string, ok bool) {
	name = cmp.Or(spelledOut[name], name)
	switch name {
	case "search_path":
		return s.sql.Within(), true
	case "dialect":
		return s.dialect(), true
	case "operators":
		return cmp.Or(s.operators(), Operators[0]), true
	case "operators_chosen": // for clients that choose only if the server has not
		return map[bool]string{true: "on", false: "off"}[s.operators() != ""], true
	case "timezone":
		return s.sql.TimeZone().String(), true
	case "session_authorization":
		return s.user, true
	}
	if value, ok = s.values[name]; !ok && strings.HasPrefix(name, "transaction_") {
		value, ok = s.values["default_"+name]
	}
	if !ok {
		value, ok = defaults[name]
	}
	return value, ok
}

// modes returns those of the current transaction or statement.
func (s *settings) modes() sql.Modes {
	isolation, _ := s.get("transaction_isolation")
	readOnly, _ := s.get("transaction_read_only")
	return sql.Modes{Isolation: isolation, ReadOnly: readOnly == "on"}
}

// setZone changes the time zone, and returns its name. Offsets are refused, because PostgreSQL and DuckDB read their
// signs differently.
func (s *settings) setZone(ctx context.Context, name string) (string, error) {
	if name == "" || strings.EqualFold(name, "default") || strings.EqualFold(name, "local") {
		return "", s.sql.SetTimeZone(ctx, s.serverZone)
	}
	if utc.MatchString(strings.ToLower(name)) {
		name = "UTC"
	}
	if _, err := time.LoadLocation(name); err != nil {
		return "", faultf("22023", "%s is not a time zone that this server knows: use a name such as 'Europe/Oslo'", name)
	}
	if err := s.sql.SetTimeZone(ctx, name); err != nil {
		return "", fault("22023", err)
	}
	return name, nil
}

// setSpark leaves one of Spark's settings to the session.
func (s *settings) setSpark(ctx context.Context, name, value string) error {
	text := "RESET " + name
	if value != "" {
		text = "SET " + name + " = " + syntax.QuoteString(value, s.grammar)
	}
	if err := s.sql.Run(ctx, text, &sql.Cursor{}); err != nil {
		return fault("42704", err)
	}
	return nil
}

// set gives a setting a value; "" is its default.
func (s *settings) set(ctx context.Context, name, value string) (err error) {
	name = cmp.Or(spelledOut[name], name)
	word := plainWords(strings.Trim(value, `'"`))
	switch short := strings.TrimPrefix(name, "default_"); {
	case name == "search_path":
		if err := s.sql.UseFirst(ctx, value); err != nil {
			return fault("3F000", err)
		}
	case name == "dialect":
		if s.grammar, err = s.sql.SetDialect(cmp.Or(word, s.serverDialect)); err != nil {
			return fault("22023", err)
		}
	case name == "operators":
		if word != "" && !slices.Contains(Operators, word) {
			return faultf("22023", "operators must be %s, not %s", strings.Join(Operators, " or "), value)
		}
	case name == "timezone":
		if word, err = s.setZone(ctx, strings.Trim(value, `'"`)); err != nil {
			return err
		}
	case sparkSetting.MatchString(name):
		word = strings.Trim(value, `'"`)
		if err := s.setSpark(ctx, name, word); err != nil {
			return err
		}
	case name == "statement_timeout":
		limit, err := parseDuration(name, word)
		if err != nil {
			return err
		}
		s.sql.SetTimeout(limit)
	case name == "max_lag":
		lag, err := parseDuration(name, word)
		if err != nil {
			return err
		}
		if lag == 0 && word != "" {
			lag = -1
		}
		s.maxLag = lag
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
		return faultf("0A000", "this server always uses %s = '%s' and cannot change it to %s: remove the setting from the client", name, defaults[name], value)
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

// parseDuration reads the value of a setting. The default, "", is 0.
func parseDuration(name, value string) (time.Duration, error) {
	m := timeoutValue.FindStringSubmatch(cmp.Or(value, "0"))
	if m == nil {
		return 0, faultf("22023",
			"%s = '%s' is not a duration: write a number of milliseconds, or a value such as '30s'", name, value)
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the pattern has checked it
	return time.Duration(min(n*float64(timeUnits[m[2]]), 1<<62)), nil
}

func unknownSetting(name string) error {
	return faultf("42704", "this server does not have the setting %s, or cannot change it: remove it", name)
}

// assign is SET, or SET LOCAL, which outside of a transaction only checks the value.
func (s *settings) assign(ctx context.Context, name, value string, local bool) error {
	name = cmp.Or(spelledOut[name], name)
	if !local && !strings.HasPrefix(name, "transaction_") {
		delete(s.outside, name)
		return s.set(ctx, name, value)
	}
	if err := s.setLocal(ctx, name, value); err != nil || s.sql.Transaction().Open() {
		return err
	}
	return s.endTransaction(ctx, true)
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

// beginTransaction notes the values for a rollback.
func (s *settings) beginTransaction() {
	s.values["search_path"] = s.sql.Within()
	s.before = maps.Clone(s.values)
}

// endTransaction takes back what was set for a transaction, and after a rollback all that was set in it.
func (s *settings) endTransaction(ctx context.Context, committed bool) error {
	if !committed {
		for _, name := range slices.AppendSeq(s.names(), maps.Keys(s.before)) {
			if _, local := s.outside[name]; local || s.values[name] != s.before[name] {
				s.outside[name] = s.before[name]
			}
		}
	}
	var errs []error
	for name, value := range s.outside {
		errs = append(errs, s.set(ctx, name, value))
	}
	clear(s.outside)
	return errors.Join(errs...)
}

// setModes takes the isolation level and the access mode of a transaction, or with the prefix default_ of all.
func (s *settings) setModes(ctx context.Context, prefix string, modes *syntax.Control) (err error) {
	if modes.Isolation != "" {
		err = s.assign(ctx, prefix+"transaction_isolation", modes.Isolation, false)
	}
	if modes.Access != "" && err == nil {
		err = s.assign(ctx, prefix+"transaction_read_only", strconv.FormatBool(modes.Access == "read only"), false)
	}
	return err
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
	} else if strings.HasPrefix(words, "reset ") {
		name := folded(text[len("reset"):])
		name = cmp.Or(spelledOut[name], name)
		return s.set(ctx, name, s.initial[name])
	} else if strings.HasPrefix(words, "discard ") || words == "set session authorization default" || strings.HasPrefix(words, "set constraints ") {
		return nil // there are no cached plans, sequences, other roles or deferred constraints
	}
	if m := setModes.FindStringSubmatch(text); m != nil {
		modes, err := syntax.ParseControl("BEGIN " + m[2])
		if err != nil {
			return faultf("0A000", "SET TRANSACTION takes ISOLATION LEVEL, READ ONLY and READ WRITE, not %s", m[2])
		}
		if m[1] != "" {
			return s.setModes(ctx, "default_", modes)
		}
		return s.setModes(ctx, "", modes)
	}
	m := setStatement.FindStringSubmatch(text)
	if m == nil {
		return fault("0A000", fmt.Errorf("this server does not support %s: it takes SET name = value, SET TIME ZONE and SET TRANSACTION", text))
	}
	name, value := spelledOut[plainWords(m[2])]+folded(m[3]), m[4]
	if strings.EqualFold(value, "default") {
		value = s.initial[name]
	}
	return s.assign(ctx, name, value, strings.EqualFold(m[1], "local"))
}

// commandOption is a setting in the parameter options, which is what PGOPTIONS sends.
var commandOption = regexp.MustCompile(`(?:^|\s)(?:-c\s*|--)([\w.-]+)=((?:\\.|\S)*)`)

// start takes the settings that a client connects with. Drivers send their machine's time zone and encoding unasked,
// and are told the real values in return. So those give a warning, where others end the connection.
func (s *settings) start(ctx context.Context, parameters map[string]string) (warnings []error, err error) {
	given := map[string]string{"dialect": ""}
	for name, value := range parameters {
		if !slices.Contains([]string{"user", "database", "options"}, name) && !strings.HasPrefix(name, "_pq_.") {
			given[folded(name)] = value
		}
	}
	zone := cmp.Or(parameters["TimeZone"], s.serverZone) // as JDBC spells it; libpq sends timezone only for PGTZ
	if zone != s.serverZone && (s.serverZone != "UTC" || !utc.MatchString(strings.ToLower(zone))) {
		warnings = append(warnings,
			fmt.Errorf("the time zone is %s, not the client's %s: SET TIME ZONE '%[2]s' changes it", s.serverZone, zone))
	}
	if given["timezone"] = parameters["timezone"]; given["timezone"] == "" {
		delete(given, "timezone")
	}
	for _, m := range commandOption.FindAllStringSubmatch(parameters["options"], -1) {
		given[folded(strings.ReplaceAll(m[1], "-", "_"))] = strings.ReplaceAll(m[2], `\ `, " ")
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		switch err := s.set(ctx, name, given[name]); {
		case err == nil:
			s.initial[cmp.Or(spelledOut[name], name)] = given[name]
		case fixed[name] != nil:
			warnings = append(warnings, err)
		default:
			return nil, err
		}
	}
	return warnings, nil
}
