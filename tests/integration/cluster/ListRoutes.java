import java.util.Collections;
import org.pragmatica.aether.management.route.ManagementRoute;

/** Prints the method and the path of each route of the management API, with `PARAMETER` for each parameter. */
@SuppressWarnings("deprecation")
void main() {
    for (var route : ManagementRoute.values()) {
        IO.println(route.method() + " " + route.assemble(Collections.nCopies(route.paramCount(), "PARAMETER")).unwrap());
    }
}
