// Prints the public surface of the built TypeScript library in the current directory, in the format that ../check.py describes.
import { createRequire } from "node:module";
import { resolve } from "node:path";

const ts = createRequire(resolve("package.json"))("typescript");
const entry = resolve("dist/index.d.ts");
const program = ts.createProgram([entry], { strict: true, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.NodeNext });
const checker = program.getTypeChecker();

const text = (type) => checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
const alternatives = (type) => (type.isUnion() ? type.types : [type]).map(text);
const isOwn = (symbol) => (symbol?.declarations ?? []).some((node) => node.getSourceFile().fileName.startsWith(resolve("dist")));
const isPublic = (symbol) =>
  !(symbol.declarations ?? []).some((node) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private);

function describeSignatures(path, signatures) {
  for (const signature of signatures) {
    console.log(`${path} returns ${text(signature.getReturnType())}`);
    signature.parameters.forEach((parameter, index) => {
      for (const type of alternatives(checker.getTypeOfSymbol(parameter))) {
        console.log(`${path} accepts ${type} at position ${index}`);
      }
      if (!checker.isOptionalParameter(parameter.valueDeclaration) && !parameter.valueDeclaration.dotDotDotToken) {
        console.log(`${path} requires argument ${index}`);
      }
    });
  }
}

// Callers write object literals for interfaces, so a new mandatory property breaks them.
function describeMembers(path, type, isWrittenByCallers) {
  for (const member of checker.getPropertiesOfType(type).filter((symbol) => isOwn(symbol) && isPublic(symbol))) {
    const [memberPath, memberType] = [`${path}.${member.name}`, checker.getTypeOfSymbol(member)];
    console.log(`${memberPath} exists`);
    if (member.flags & ts.SymbolFlags.Method) {
      describeSignatures(memberPath, memberType.getCallSignatures());
    } else if (member.flags & ts.SymbolFlags.Optional) {
      alternatives(memberType).forEach((alternative) => console.log(`${memberPath} may be ${alternative}`));
    } else {
      console.log(`${memberPath} has type ${text(memberType)}`);
    }
    if (isWrittenByCallers && !(member.flags & ts.SymbolFlags.Optional)) {
      console.log(`${path} requires ${member.name}`);
    }
  }
}

function describeBases(path, type) {
  for (const base of (type.target ?? type).getBaseTypes() ?? []) {
    console.log(`${path} extends ${text(base)}`);
    if (isOwn(base.symbol)) {
      describeBases(path, base);
    }
  }
}

for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry)))) {
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const path = exported.name;
  console.log(`${path} exists`);
  if (symbol.flags & ts.SymbolFlags.Value) {
    const type = checker.getTypeOfSymbol(symbol);
    console.log(`${path} is a value`);
    describeSignatures(path, [...type.getCallSignatures(), ...type.getConstructSignatures()]);
    describeMembers(path, type, false);
  }
  if (symbol.flags & ts.SymbolFlags.Type) {
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const isClass = Boolean(type.symbol?.flags & ts.SymbolFlags.Class);
    console.log(`${path} is a type`);
    if (/^\w+$/.test(text(type)) && text(type) !== path) {
      console.log(`${path} aliases ${text(type)}`);
    }
    describeMembers(path, type, !isClass);
    if (isClass) {
      describeBases(path, type);
    }
  }
}
