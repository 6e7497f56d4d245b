import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.catalina.Context;
import org.apache.catalina.LifecycleException;
import org.apache.catalina.startup.Tomcat;

/** A Tomcat with its default settings, and a servlet at /login. Its arguments are an address and a folder. */
public class TomcatLogin extends HttpServlet {
    @Override
    protected void doPost(HttpServletRequest request, HttpServletResponse response) {
        response.setStatus(HttpServletResponse.SC_UNAUTHORIZED);
    }

    public static void main(String[] args) throws LifecycleException {
        String[] address = args[0].split(":");
        Tomcat tomcat = new Tomcat();
        tomcat.setBaseDir(args[1]);
        tomcat.setSilent(true);
        tomcat.setPort(Integer.parseInt(address[1]));
        tomcat.getConnector().setProperty("address", address[0]);
        Context context = tomcat.addContext("", args[1]);
        Tomcat.addServlet(context, "login", new TomcatLogin());
        context.addServletMappingDecoded("/login", "login");
        tomcat.start();
        tomcat.getServer().await();
    }
}
