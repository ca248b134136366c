package migrate

import "strings"

// Location returns the folder that a stored location of a table means. Up to 0.5.0 an object store took s3://b/x#y
// for s3://b/x and wrote the table there. Now it refuses such a URL.
func Location(stored string) string {
	if !strings.Contains(stored, "://") || strings.HasPrefix(stored, "file://") {
		return stored
	}
	location, _, _ := strings.Cut(stored, "#")
	return location
}
