// Prints the public surface of the Go package in the current directory, in the format that ../check.py describes.
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"log"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// text prints a type. Parameter names are omitted, because callers do not depend on them.
func text(t types.Type) string {
	if signature, ok := t.(*types.Signature); ok {
		t = types.NewSignatureType(nil, nil, nil, unnamed(signature.Params()), unnamed(signature.Results()), signature.Variadic())
	}
	return types.TypeString(t, (*types.Package).Name)
}

func unnamed(tuple *types.Tuple) *types.Tuple {
	variables := make([]*types.Var, tuple.Len())
	for i := range variables {
		variables[i] = types.NewVar(token.NoPos, nil, "", tuple.At(i).Type())
	}
	return types.NewTuple(variables...)
}

func describeType(path string, t types.Type) {
	if types.Comparable(t) {
		fmt.Println(path, "is comparable")
	}
	switch underlying := t.Underlying().(type) {
	case *types.Struct:
		for i := 0; i < underlying.NumFields(); i++ {
			if field := underlying.Field(i); field.Exported() {
				fmt.Println(path+"."+field.Name(), "has type", text(field.Type()))
			}
		}
	case *types.Interface:
		for i := 0; i < underlying.NumMethods(); i++ {
			fmt.Println(path, "requires", underlying.Method(i).Name())
		}
	default:
		fmt.Println(path, "has underlying type", text(underlying))
	}
	for receiver, methods := range map[string]*types.MethodSet{"value": types.NewMethodSet(t), "pointer": types.NewMethodSet(types.NewPointer(t))} {
		for i := 0; i < methods.Len(); i++ {
			if method := methods.At(i).Obj(); method.Exported() {
				fmt.Println(path+"."+method.Name(), "is a", receiver, "method", text(method.Type()))
			}
		}
	}
}

func main() {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range must(build.ImportDir(".", 0)).GoFiles {
		files = append(files, must(parser.ParseFile(positions, name, nil, 0)))
	}
	config := types.Config{Importer: importer.Default()}
	scope := must(config.Check("fen", positions, files, nil)).Scope()
	for _, name := range scope.Names() {
		if !token.IsExported(name) {
			continue
		}
		fmt.Println(name, "exists")
		switch object := scope.Lookup(name).(type) {
		case *types.TypeName:
			if named, ok := object.Type().(*types.Named); ok && object.IsAlias() {
				fmt.Println(name, "aliases", named.Obj().Name())
			}
			describeType(name, object.Type())
		case *types.Const:
			fmt.Println(name, "equals", object.Val().ExactString(), "of type", text(object.Type()))
		default:
			fmt.Println(name, "has type", text(object.Type()))
		}
	}
}
