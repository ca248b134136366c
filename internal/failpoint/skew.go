package failpoint

import (
	"fmt"
	"time"
)

// EnvSkew names the environment variable by which a task manager says that its clock is off: -1h.
// Processes of one machine cannot have two clocks.
const EnvSkew = "WEIR_SKEW"

// Skew returns by how much.
func Skew() time.Duration { return current().skew }

func parseSkew(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("failpoint: %s: %q: want a duration, as -1h", EnvSkew, text)
	}
	return d, nil
}
