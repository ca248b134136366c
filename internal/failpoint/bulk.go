package failpoint

import "fmt"

// EnvBulk names the environment variable that overrides when operators sort their input: always or never. Tests have
// too few rows to make a load, and compare both ways.
const EnvBulk = "WEIR_BULK"

// The values of EnvBulk.
const (
	BulkAlways = "always"
	BulkNever  = "never"
)

// Bulk returns the value of EnvBulk.
func Bulk() string { return current().bulk }

func checkBulk(text string) error {
	if text != "" && text != BulkAlways && text != BulkNever {
		return fmt.Errorf("failpoint: %s: %q: want %s or %s", EnvBulk, text, BulkAlways, BulkNever)
	}
	return nil
}
