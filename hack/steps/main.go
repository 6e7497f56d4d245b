// Command steps is a linter that keeps one step on each line. Its arguments are Go files.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
)

func main() {
	failed := false
	files := token.NewFileSet()
	for _, path := range os.Args[1:] {
		file, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			fmt.Println(err)
			failed = true
			continue
		}
		if ast.IsGenerated(file) {
			continue
		}
		check(file, func(s ast.Stmt, advice string) {
			fmt.Printf("%s: %s\n", files.Position(s.Pos()), advice)
			failed = true
		})
	}
	if failed {
		os.Exit(1)
	}
}
