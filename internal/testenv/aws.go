package testenv

import (
	"os"
	"strings"
	"testing"
)

// IsolateAWS gives the AWS SDK the access key "base" and one endpoint for all services. The SDK then reads none of the
// user's settings, and never asks a metadata service.
func IsolateAWS(t *testing.T, endpoint string) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"EC2_METADATA_DISABLED": "true", "CONFIG_FILE": os.DevNull, "SHARED_CREDENTIALS_FILE": os.DevNull,
		"ACCESS_KEY_ID": "base", "SECRET_ACCESS_KEY": "base-secret", "ENDPOINT_URL": endpoint,
	} {
		t.Setenv("AWS_"+name, value)
	}
}

// AssumedRole is the format of STS's answer to AssumeRole. It takes the access key and the year in which that expires.
const AssumedRole = `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>%s</AccessKeyId>
<SecretAccessKey>s</SecretAccessKey><SessionToken>session</SessionToken><Expiration>%d-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleResult></AssumeRoleResponse>`
