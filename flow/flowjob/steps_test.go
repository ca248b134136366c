package flowjob_test

import (
	"testing"

	"github.com/weirstream/weir/flow/flowtest"
)

// Each of these flows tests one step.
func TestSteps(t *testing.T) { flowtest.Files(t, "../testdata/steps/*.yaml") }
