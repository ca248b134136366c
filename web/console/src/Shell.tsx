import {
  Activity,
  CalendarClock,
  Database,
  House,
  Inbox,
  LogOut,
  Menu,
  Moon,
  Rocket,
  Search as SearchIcon,
  Server,
  SquareTerminal,
  Sun,
  Workflow,
} from "lucide-react";
import { lazy, Suspense, useContext, useEffect, useRef, useState, type ReactNode } from "react";
import { useEvents, type Subscription } from "./api/events";
import { logOut, MeContext, needs, useCan, type Role } from "./api/session";
import { dateTime } from "./format";
import logo from "./logo.svg";
import { CurrentProject } from "./Project";
import { setTheme, useTheme } from "./theme";
import { Button } from "./ui/Controls";
import { Boundary, Loading, Notice } from "./ui/States";
import { Name } from "./ui/Text";
import { toast, Toasts } from "./ui/Toasts";

const Search = lazy(() => import("./Search"));

export interface Section {
  path: string;
  label: string;
  icon: typeof House;
  role?: Role;
}

const sections: Section[] = [
  { path: "", label: "Home", icon: House },
  { path: "jobs", label: "Jobs", icon: Activity },
  { path: "data", label: "Data", icon: Database },
  { path: "sql", label: "SQL", icon: SquareTerminal, role: needs.RunSQL },
  { path: "dags", label: "Schedules", icon: CalendarClock },
  { path: "dead-letters", label: "Dead letters", icon: Inbox },
  { path: "flows", label: "Flows", icon: Workflow, role: needs.CompileJob },
  { path: "deployments", label: "Deployments", icon: Rocket },
  { path: "cluster", label: "Cluster", icon: Server },
];

interface Props {
  section: string;
  /** Changes when the user goes to another page. */
  page: string;
  subscription: Subscription;
  children: ReactNode;
}

export function Shell({ section, page, subscription, children }: Props): ReactNode {
  const me = useContext(MeContext);
  const can = useCan();
  const theme = useTheme();
  const lostAt = useEvents(subscription);
  const [menuOpen, setMenuOpen] = useState(false);
  const [searching, setSearching] = useState(false);
  const main = useRef<HTMLElement>(null);
  const allowed = sections.filter(({ role }) => !role || can(role));
  const otherTheme = theme === "dark" ? "light" : "dark";

  useEffect(() => {
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page]);
  useEffect(() => {
    const pressed = (event: KeyboardEvent): void => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      setSearching(true);
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);

  return (
    <div className="shell">
      <button className="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <header className="sidebar" data-open={menuOpen}>
        <a className="brand" href="#">
          <img src={logo} alt="" width={26} height={26} /> Weir
        </a>
        <button className="search-button" onClick={() => setSearching(true)}>
          <SearchIcon aria-hidden /> Search <kbd aria-hidden>Ctrl K</kbd>
        </button>
        <span className="menu-button">
          <Button
            icon={Menu}
            label="Menu"
            kind="quiet"
            aria-expanded={menuOpen}
            onClick={() => setMenuOpen(!menuOpen)}
          />
        </span>
        <CurrentProject />
        <nav aria-label="Sections" onClick={() => setMenuOpen(false)}>
          {allowed.map(({ path, label, icon: Icon }) => (
            <a key={path} href={`#${path}`} aria-current={path === section ? "page" : undefined}>
              <Icon aria-hidden /> {label}
            </a>
          ))}
        </nav>
        <div className="account">
          <span className="who">
            {me.name ? (
              <Name text={`${me.name} (${me.role})`} />
            ) : (
              <span className={`dot ${lostAt ? "bad" : "ok"}`}>{lostAt ? "Offline" : "Live"}</span>
            )}
          </span>
          <Button
            icon={theme === "dark" ? Sun : Moon}
            label={`Use the ${otherTheme} theme`}
            kind="quiet"
            onClick={() => setTheme(otherTheme)}
          />
          {me.name && (
            <Button
              icon={LogOut}
              label="Log out"
              kind="quiet"
              onClick={() => void logOut().catch((error: Error) => toast(error.message))}
            />
          )}
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {lostAt && (
          <div className="connection">
            <Notice tone="warn">
              The connection to the cluster is lost. This page shows the state of {dateTime(lostAt)}, and reconnects by
              itself.
            </Notice>
          </div>
        )}
        <Boundary key={page}>
          <Suspense fallback={<Loading />}>{children}</Suspense>
        </Boundary>
      </main>
      <Suspense>{searching && <Search sections={allowed} onClose={() => setSearching(false)} />}</Suspense>
      <Toasts />
    </div>
  );
}
