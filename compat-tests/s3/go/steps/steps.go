// Package steps has what both Go clients need for the scenario of libraries.ts.
package steps

import (
	"fmt"
	"io"
	"net/http"
)

// Names are the names of the small objects.
var Names = []string{"e%2F", "dir/ü&<", "dir/sub/x", "a b+c"}

// Must returns the value, and ends the program if there is an error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Say prints the result of a step.
func Say(step string, results ...any) {
	fmt.Println(append([]any{step + ":"}, results...)...)
}

// Large returns the body of the multipart upload.
func Large() []byte {
	body := make([]byte, 11<<20)
	for at := range body {
		body[at] = byte(at % 251)
	}
	return body
}

// GetPresigned sends a GET without a key, and prints the response.
func GetPresigned(url string) {
	response := Must(http.Get(url))
	Say("presigned GET", response.StatusCode, string(Must(io.ReadAll(response.Body))))
}
