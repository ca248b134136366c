// Package plantest runs hand-made plans over small rows of numbers, for the tests of sql/exec and the packages below
// it. It needs no cluster. It also has the plain computations with which those tests compare the results.
package plantest
