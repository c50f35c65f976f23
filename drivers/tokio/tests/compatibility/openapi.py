"""Finds the changes to an OpenAPI document that would break a generated client."""

TAGS = "type", "state"


def promises(document):
    """Two sets of lines: what the API offers, and what it demands of a request."""
    offers, demands = set(), set()

    def resolved(part):
        while "$ref" in part:
            kind, name = part["$ref"].split("/")[-2:]
            part = document["components"][kind][name]
        return part

    def walk(schema, at, is_request, above=()):
        if not isinstance(schema, dict) or schema.get("$ref") in above:
            return
        above, schema = (*above, *filter(None, [schema.get("$ref")])), resolved(schema)
        fields = schema.get("properties", {})
        at += "".join(f"({fields[tag]['const']})" for tag in TAGS if "const" in fields.get(tag, {}))
        kinds = schema.get("type", [])
        offers.update(
            f"{at}: {kind}" for kind in ([kinds] if isinstance(kinds, str) else kinds) if is_request or kind != "null"
        )
        offers.update(
            f"{at}: the value {value}" for value in schema.get("enum", [schema["const"]] if "const" in schema else [])
        )
        for name, field in fields.items():
            walk(field, f"{at}.{name}", is_request, above)
            if name in schema.get("required", ()) and not is_request:
                offers.add(f"{at}.{name}: always there")
            # A single field is the name of a variant.
            elif name in schema.get("required", ()) and len(fields) > 1:
                demands.add((at, name))
        for inner in (
            schema.get("items"),
            schema.get("additionalProperties"),
            *schema.get("prefixItems", ()),
            *schema.get("patternProperties", {}).values(),
        ):
            walk(inner, f"{at}[]", is_request, above)
        for variant in (*schema.get("oneOf", ()), *schema.get("anyOf", ()), *schema.get("allOf", ())):
            walk(variant, at, is_request, above)

    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            route = f"{method.upper()} {path}"
            offers.update((f"{route}: object", f"{route}: the operation {operation['operationId']}"))
            for parameter in map(resolved, operation.get("parameters", ())):
                offers.add(f"{route}: the parameter {parameter['name']}")
                if parameter.get("required"):
                    demands.add((route, parameter["name"]))
            for content in operation.get("requestBody", {}).get("content", {}).values():
                walk(content["schema"], f"{route} request ", True)
            for status, response in operation["responses"].items():
                for kind, content in resolved(response).get("content", {}).items() if status < "300" else ():
                    walk(content.get("schema"), f"{route} {status} {kind} ", False)
    walk({"$ref": "#/components/schemas/FailureBody"}, "an error ", False)
    return offers, demands


def lost(old, new):
    """Returns what was removed or is newly required."""
    (offered, demanded), (offers, demands) = promises(old), promises(new)
    gone = [f"{line} is gone" for line in sorted(offered - offers)]
    return gone + [f"{at} now needs {name}" for at, name in sorted(demands - demanded) if f"{at}: object" in offered]
