package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column/spark"
)

// Settings are the settings of a session or a job that change what an expression means. The zero value is ANSI mode in
// UTC. The binder writes their effect into the expression, so nothing after it needs them.
type Settings struct {
	// NonANSI is spark.sql.ansi.enabled = false: integers wrap around, and an invalid cast is null.
	NonANSI bool
	// Zone is the session time zone: a name such as Europe/Oslo, an offset such as +05:30, or empty for UTC.
	Zone string
}

// The keys by which SET changes Settings. SET TIME ZONE stands for ZoneKey.
const (
	ANSIKey      = "spark.sql.ansi.enabled"
	ZoneKey      = "spark.sql.session.timeZone"
	FlinkZoneKey = "table.local-time-zone"
)

// Set applies SET key = value, and reports whether the key is one of its own. An error changes nothing.
func (s *Settings) Set(key, value string) (known bool, err error) {
	switch key {
	case ANSIKey:
		word := strings.ToLower(strings.TrimSpace(value))
		if word != "true" && word != "false" {
			return true, fmt.Errorf("%s must be true or false, not %q", key, value)
		}
		s.NonANSI = word == "false"
	case ZoneKey, FlinkZoneKey:
		zone, err := ParseZone(value)
		if err != nil {
			return true, err
		}
		s.Zone = zone
	default:
		return false, nil
	}
	return true, nil
}

// ParseZone checks a time zone as Spark spells it, and returns the value for Settings.Zone.
func ParseZone(name string) (string, error) {
	if strings.EqualFold(name, "UTC") {
		return "", nil
	}
	if strings.EqualFold(name, "local") || name == "default" {
		return "", fmt.Errorf("the time zone %q would depend on the machine: name one, such as Europe/Berlin", name)
	}
	if _, err := spark.Zone(name); err != nil {
		return "", err
	}
	return name, nil
}

// ZoneName returns the name of the time zone, also if that is UTC.
func (s Settings) ZoneName() string { return cmp.Or(s.Zone, "UTC") }

// InUTC reports whether local time is UTC at all times, as it also is in GMT and +00:00.
func (s Settings) InUTC() bool {
	if s.Zone == "" {
		return true
	}
	z, err := spark.Zone(s.Zone)
	return err == nil && spark.IsUTC(z)
}

// Location returns the time zone. It is time.UTC if InUTC holds, and for a name that ParseZone refuses.
func (s Settings) Location() *time.Location {
	z, err := spark.Zone(s.ZoneName())
	if err != nil || spark.IsUTC(z) {
		return time.UTC
	}
	return z
}

// Values returns the settings that differ from the defaults, by their keys. It is the form in which they are stored.
func (s Settings) Values() map[string]string {
	values := map[string]string{}
	if s.NonANSI {
		values[ANSIKey] = "false"
	}
	if s.Zone != "" {
		values[ZoneKey] = s.Zone
	}
	return values
}

// SettingsOf is the inverse of Settings.Values.
func SettingsOf(values map[string]string) (s Settings, err error) {
	for key, value := range values {
		if known, err := s.Set(key, value); err != nil || !known {
			return s, cmp.Or(err, fmt.Errorf("the setting %s needs a newer Weir", key))
		}
	}
	return s, nil
}

// Check refuses settings that have no meaning in the scope's dialect.
func (s Scope) Check() error {
	switch r := s.Rules(); {
	case r.flinkValues && s.NonANSI:
		return fmt.Errorf("the dialect flink has no mode without ANSI: SET '%s' = 'true'", ANSIKey)
	case r.refuseDifferences && (s.NonANSI || !s.InUTC()):
		return errors.New("a time zone and ANSI mode mean different things in Spark and Flink, and this file uses " +
			"Flink's syntax: start it with SET 'sql.dialect' = 'flink'; or SET 'sql.dialect' = 'spark';")
	}
	return nil
}
