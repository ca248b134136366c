package objstore

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/secret"
)

// ProbeOption is the option of a URL that says whether its server is tested for conditional writes.
const ProbeOption = "check_conditional_writes"

// KMSKeyOption is the option of an S3 URL that names the key for new objects. Every writer of the store needs it.
const KMSKeyOption = "sse_kms_key_id"

// publicOptions are the options of a URL that say where and how its server is reached, by all their names.
var publicOptions = map[string]string{
	"endpoint": "endpoint", "base_url": "endpoint", "region": "region", "path_style": "path_style",
	"account": "account", "account_name": "account", "use_emulator": "use_emulator", "api_version": "api_version",
	"anonymous": "anonymous", "skip_signature": "anonymous", ProbeOption: ProbeOption, KMSKeyOption: KMSKeyOption,
}

// vendorPrefix matches what delta-rs puts before the names of options.
var vendorPrefix = regexp.MustCompile(`^(google_|azure_)?(storage_)?`)

// PublicOptions returns the options of a store's URL that a client needs besides its own credentials. It leaves out
// every value that is or may contain a secret, and hiddenEndpoint reports that the endpoint is among those.
func PublicOptions(location string) (options url.Values, hiddenEndpoint bool) {
	_, query, _ := strings.Cut(location, "?")
	all, _ := url.ParseQuery(query) // the drivers skip the same malformed pairs
	options = url.Values{}
	for given := range all {
		name, value := publicOptions[vendorPrefix.ReplaceAllString(strings.ToLower(given), "")], all.Get(given)
		switch {
		case name == "":
		case secret.Refers(value) || strings.ContainsAny(value, "@?"):
			hiddenEndpoint = hiddenEndpoint || name == "endpoint"
		default:
			options.Set(name, value)
		}
	}
	return options, hiddenEndpoint
}

// HasKMSKey reports whether a store's URL names a KMS key, which may be a reference to a secret.
func HasKMSKey(location string) bool {
	_, query, _ := strings.Cut(location, "?")
	all, _ := url.ParseQuery(query) // as in PublicOptions
	return all.Has(KMSKeyOption)
}
