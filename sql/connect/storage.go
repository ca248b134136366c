package connect

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/connect/wire"
)

// storageSettings are Hadoop's settings that become options of stores. The first group of a key, unless it is empty,
// limits it to one bucket or account.
var storageSettings = []struct {
	schemes, key, option string
	secret               bool
}{
	{"s3 s3a", s3Setting + `endpoint`, "endpoint", false},
	{"s3 s3a", s3Setting + `(?:endpoint\.)?region`, "region", false},
	{"s3 s3a", s3Setting + `path\.style\.access`, "path_style", false},
	{"s3 s3a", s3Setting + `connection\.ssl\.enabled`, "ssl", false},
	{"s3 s3a", s3Setting + `assumed\.role\.arn`, "role_arn", false},
	{"s3 s3a", s3Setting + `access\.key`, "access_key", true},
	{"s3 s3a", s3Setting + `secret\.key`, "secret_key", true},
	{"s3 s3a", s3Setting + `session\.token`, "session_token", true},
	{"abfs abfss wasb wasbs", `fs\.azure\.account\.key(?:\.(.+))?`, "account_key", true},
	{"gs", `()(?:fs\.gs|google\.cloud)\.auth\.service\.account\.json\.keyfile`, "credentials", true},
}

const s3Setting = `fs\.s3a\.(?:bucket\.(.+?)\.)?`

// inertStorageSetting matches the settings that choose Java's classes, or tune their speed.
const inertStorageSetting = `\.impl(\.|$)|^(fs\.gs|google\.cloud)\.(auth\.service\.account\.enable|project\.id)$|` +
	`^(mapreduce\.(file)?outputcommitter|io\.native|hadoop\.native|javax\.jdo|datanucleus)\.|^hadoop\.(tmp|home)\.dir$|` +
	`^` + s3Setting + `(aws\.credentials\.provider|connection\.|attempts\.|retry\.|threads\.|fast\.|multipart\.|` +
	`committer\.|block\.size|buffer\.dir|change\.detection\.|multiobjectdelete\.|socket\.|directory\.marker\.|` +
	`readahead\.|experimental\.|vectored\.|max\.total\.tasks|paging\.)`

// refusedStorageSetting matches the other settings that change results, or where, how or as whom files are stored.
const refusedStorageSetting = `(?i)encrypt|\.acl\.|proxy|endpoint|storage\.class|assumed|auth|\.sas\.|permissions|` +
	`^(parquet|mapred|mapreduce|hive|dfs|textinputformat|hadoop\.security|fs\.s3n?)\.`

// setStorage checks a setting of Hadoop, such as fs.s3a.endpoint. It takes effect through config.storeOptions.
func (r *request) setStorage(key string, value *string) (warning string, err error) {
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(key) }
	applies := false
	for _, s := range storageSettings {
		applies = applies || matches("^"+s.key+"$")
	}
	switch isDefault := key == "fs.defaultFS" || key == "fs.default.name"; {
	case value == nil, isDefault && strings.TrimRight(*value, "/") == "file:":
	case isDefault:
		err = wire.Unsupported(key, "remove it, and write each path as a whole URL")
	case applies && !r.server.private():
		err = needsPrivate(key + " is a setting for an object store")
	case applies, matches(inertStorageSetting):
	case matches(refusedStorageSetting):
		err = wire.Unsupported("Hadoop's setting "+key, "remove it, or "+wire.UseSpark)
	default:
		warning = "Hadoop's setting " + key + " is not known, and has no effect: check its spelling"
	}
	return warning, err
}

// storeOptions returns the options that the settings give to the store at a URL.
func (c *config) storeOptions(u *url.URL, withSecrets bool) url.Values {
	options, specific, given := url.Values{}, url.Values{}, c.given()
	keys := slices.Sorted(maps.Keys(given))
	slices.Reverse(keys) // As in Spark, fs.* overrides spark.hadoop.fs.*.
	for _, s := range storageSettings {
		if !slices.Contains(strings.Fields(s.schemes), u.Scheme) || s.secret && !withSecrets {
			continue
		}
		pattern := regexp.MustCompile(`^(?:spark\.hadoop\.)?` + s.key + "$")
		for _, key := range keys {
			switch m := pattern.FindStringSubmatch(key); {
			case m == nil || given[key] == "":
			case m[1] == "":
				options.Set(s.option, given[key])
			case m[1] == u.Host:
				specific.Set(s.option, given[key])
			}
		}
	}
	maps.Copy(options, specific)
	switch endpoint := options.Get("endpoint"); {
	case strings.TrimPrefix(endpoint, "https://") == "s3.amazonaws.com": // Hadoop's name for the region's own
		options.Del("endpoint")
	case endpoint == "" || strings.Contains(endpoint, "://"):
	case strings.EqualFold(cmp.Or(options.Get("ssl"), "true"), "true"):
		options.Set("endpoint", "https://"+endpoint)
	default:
		options.Set("endpoint", "http://"+endpoint)
	}
	options.Del("ssl")
	return options
}

// jobLocation is location for a job, which does not see the script's settings. A URL gets the script's endpoint and
// region as options. The keys are the cluster's own.
func (r *request) jobLocation(given string) (string, error) {
	at, err := r.location(given)
	m := pathScheme.FindStringSubmatch(at)
	if m == nil {
		return at, err
	}
	options := r.config.storeOptions(&url.URL{Scheme: m[1], Host: strings.TrimPrefix(m[2], "//")}, false)
	return strings.TrimSuffix(at+"?"+options.Encode(), "?"), nil
}
