package jobmanager

import (
	"errors"
	"fmt"
)

// This file defines the error for things that do not exist. Each such error has its own message and matches
// ErrNotFound.

// ErrNotFound matches the errors for a job, pipeline, operator, edge or checkpoint that does not exist.
var ErrNotFound = errors.New("jobmanager: not found")

// A notFoundError is an ErrNotFound with a message of its own.
type notFoundError string

func notFound(format string, args ...any) error { return notFoundError(fmt.Sprintf(format, args...)) }

func (e notFoundError) Error() string { return string(e) }

func (notFoundError) Is(target error) bool { return target == ErrNotFound }
