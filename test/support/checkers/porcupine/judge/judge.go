// Judges histories of keys with porcupine, a checker for linearizability. Each line of the input is a history
// in JSON, with the fields of `Operation` in test/support/checkers/linearizability.ts. The answer to each line is
// `true` if the history is linearizable, and `false` if not.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

// Values has the values of keys. Nil stands for a key that is not there.
type Values map[string]*string

type Operation struct {
	CalledAt float64
	// Nil if nobody knows whether the operation was carried out.
	AnsweredAt *float64
	Seen       Values
	Written    Values
}

func same(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func sameValues(a, b Values) bool {
	for key := range a {
		if !same(a[key], b[key]) {
			return false
		}
	}
	for key := range b {
		if !same(a[key], b[key]) {
			return false
		}
	}
	return true
}

var model = porcupine.Model{
	Init: func() any { return Values{} },
	Step: func(state, input, _ any) (bool, any) {
		values, operation := state.(Values), input.(Operation)
		for key, value := range operation.Seen {
			if !same(values[key], value) {
				// Without an answer, the operation may have done nothing.
				return operation.AnsweredAt == nil, state
			}
		}
		next := maps.Clone(values)
		maps.Copy(next, operation.Written)
		return true, next
	},
	Equal: func(a, b any) bool { return sameValues(a.(Values), b.(Values)) },
}

// nanoseconds converts a time in milliseconds.
func nanoseconds(ms float64) int64 { return int64(math.Round(ms * 1e6)) }

func isLinearizable(operations []Operation) bool {
	history := make([]porcupine.Operation, len(operations))
	for index, operation := range operations {
		// An operation without an answer may happen after all others.
		answeredAt := int64(math.MaxInt64)
		if operation.AnsweredAt != nil {
			answeredAt = nanoseconds(*operation.AnsweredAt)
		}
		history[index] = porcupine.Operation{
			ClientId: index,
			Input:    operation,
			Call:     nanoseconds(operation.CalledAt),
			Return:   answeredAt,
		}
	}
	return porcupine.CheckOperations(model, history)
}

func main() {
	input := json.NewDecoder(os.Stdin)
	for {
		var operations []Operation
		err := input.Decode(&operations)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(isLinearizable(operations))
	}
}
