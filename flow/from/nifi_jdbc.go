package from

import (
	"cmp"
	"slices"
	"strings"
)

// driverTuning lists the parameters of a JDBC URL that do not change the rows or weaken the connection if they are
// left out. A note asks for the password.
var driverTuning = strings.Fields("allowMultiQueries allowPublicKeyRetrieval ApplicationName autoReconnect cachePrepStmts characterEncoding connectTimeout " +
	"defaultFetchSize defaultRowFetchSize loginTimeout password prepareThreshold prepStmtCacheSize prepStmtCacheSqlLimit requireSSL=false reWriteBatchedInserts " +
	"rewriteBatchedStatements socketTimeout ssl=false sslMode=DISABLED stringtype tcpKeepAlive tinyInt1isBit=false useCompression useCursorFetch " +
	"useJDBCCompliantTimezoneShift useLegacyDatetimeCode useServerPrepStmts useSSL=false useUnicode verifyServerCertificate=false")

// urlParameters translates the parameters of a JDBC URL into settings that begin with place, and returns the others.
func (n *nifi) urlParameters(pool *processor, place, text string, writes bool) (refused []string) {
	postgres := strings.HasPrefix(place, "connections.postgres.")
	unlessSet := func(name, value string) { n.settings[place+name] = cmp.Or(n.settings[place+name], value) }
	for _, pair := range strings.FieldsFunc(text, func(c rune) bool { return c == '?' || c == '&' || c == ';' }) {
		name, value, _ := strings.Cut(pair, "=")
		zone := name == "serverTimezone" || name == "connectionTimeZone"
		switch {
		case slices.Contains(driverTuning, name), slices.Contains(driverTuning, pair):
		case zone && slices.Contains([]string{"UTC", "GMT", "Etc/UTC"}, value):
		case zone && !writes: // a sink would store other instants
			n.note(pool.at, "%s, %s: a flow's session is in UTC, and it reads DATETIME values without a zone", pool.name, pair)
		case name == "user":
			unlessSet(name, value)
		case postgres && name == "sslmode":
			n.settings[place+name] = value
		case postgres && pair == "ssl=true":
			unlessSet("sslmode", "verify-full")
		case !postgres && slices.Contains([]string{"useSSL=true", "requireSSL=true", "sslMode=REQUIRED", "sslMode=PREFERRED"}, pair):
			if name == "sslMode" || strings.Contains(text, "verifyServerCertificate=false") {
				unlessSet("ssl-mode", "REQUIRED")
			}
			unlessSet("ssl-mode", "VERIFY_IDENTITY") // some drivers verify by default
		case !postgres && slices.Contains([]string{"verifyServerCertificate=true", "sslMode=VERIFY_CA", "sslMode=VERIFY_IDENTITY"}, pair):
			n.settings[place+"ssl-mode"] = "VERIFY_IDENTITY"
		default:
			refused = append(refused, name)
		}
	}
	return refused
}
