package spark

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // nodes have the same zones, also those that have none of their own

	"github.com/weirstream/weir/deltalake/column"
)

var (
	zones  sync.Map // of *time.Location, by their names
	offset = regexp.MustCompile(`^(?:UTC|GMT|UT)?([+-])(?:(\d\d?)(?::(\d\d?)|:(\d\d):(\d\d))?|(\d\d?)(\d\d)(\d\d)?)$`)
)

// shortZones are the abbreviations that Java takes for zones.
var shortZones = map[string]string{
	"Z": "+0", "UT": "UT+0", "EST": "-5", "MST": "-7", "HST": "-10",
	"ACT": "Australia/Darwin", "AET": "Australia/Sydney", "AGT": "America/Argentina/Buenos_Aires", "ART": "Africa/Cairo",
	"AST": "America/Anchorage", "BET": "America/Sao_Paulo", "BST": "Asia/Dhaka", "CAT": "Africa/Harare", "CNT": "America/St_Johns",
	"CST": "America/Chicago", "CTT": "Asia/Shanghai", "EAT": "Africa/Addis_Ababa", "ECT": "Europe/Paris", "IET": "America/Indiana/Indianapolis",
	"IST": "Asia/Kolkata", "JST": "Asia/Tokyo", "MIT": "Pacific/Apia", "NET": "Asia/Yerevan", "NST": "Pacific/Auckland", "PLT": "Asia/Karachi",
	"PNT": "America/Phoenix", "PRT": "America/Puerto_Rico", "PST": "America/Los_Angeles", "SST": "Pacific/Guadalcanal", "VST": "Asia/Ho_Chi_Minh",
}

// Zone returns the time zone with one of Java's zone IDs.
func Zone(name string) (*time.Location, error) {
	if z, ok := zones.Load(name); ok {
		return z.(*time.Location), nil //nolint:forcetypeassert // it holds nothing else
	}
	var z *time.Location
	if m := offset.FindStringSubmatch(cmp.Or(shortZones[name], name)); m != nil {
		minutes, rest := DigitsValue(m[3]+m[4]+m[7]), DigitsValue(m[5]+m[8])
		seconds := DigitsValue(m[2]+m[6])*3600 + minutes*60 + rest
		if m[1] == "-" {
			seconds = -seconds
		}
		if seconds > 18*3600 || seconds < -18*3600 || max(minutes, rest) > 59 {
			return nil, fmt.Errorf("there is no time zone %q", name)
		}
		id := []byte(m[0][:strings.IndexAny(m[0], "+-")])
		if seconds != 0 {
			id = appendOffset(id, seconds, 5)
		}
		z = time.FixedZone(cmp.Or(string(id), "Z"), seconds)
	} else {
		var err error
		if z, err = time.LoadLocation(cmp.Or(shortZones[name], name)); err != nil || name == "" || name == "Local" {
			return nil, fmt.Errorf("there is no time zone %q: want one such as Europe/Berlin or +01:00", name)
		}
	}
	zones.Store(name, z) // there are some hundred
	return z, nil
}

// ConvertZone returns what clocks in one zone show when those in another show t.
func ConvertZone(t column.Scalar, from, to string) (column.Scalar, error) {
	a, err := LocalTimeOf(from)
	if err != nil {
		return t, err
	}
	b, err := LocalTimeOf(to)
	if err != nil {
		return t, err
	}
	return ofTime(b.Local(a.Instant(t.Int))), nil
}

// IsUTC reports whether a zone never differs from UTC.
func IsUTC(zone *time.Location) bool {
	z := NewLocalTime(zone)
	return z.Fixed() && z.Offset(0) == 0
}
