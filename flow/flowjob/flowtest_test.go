package flowjob_test

import (
	"testing"

	"github.com/weirstream/weir/flow/flowtest"
)

// Steps do what the tests in testdata say, and a test that is wrong does not pass.
func TestFlows(t *testing.T) { flowtest.Files(t, "testdata/*.yaml") }
